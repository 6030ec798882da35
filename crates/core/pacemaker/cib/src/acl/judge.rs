//! Whether a change may be a user's.

use std::collections::{BTreeMap, BTreeSet};

use ha_xml::{Changes, Document, Kind, NodeId, NodeRef};
use sansio::mutant;

use crate::acl::compare::{Pairs, attr_that_differs, pair};
use crate::acl::denied::{Act, Denied};
use crate::acl::marks::{Marks, Own, Standing, TooCostly};
use crate::acl::rules::Acl;

impl Acl {
    /// Whether this change may be the user's, who has the permissions that the
    /// document before gave him. `changes` is the log of the change, `after`
    /// the document that has it.
    ///
    /// What counts is what has become of the document:
    /// - a new element needs permission to write on it or around it, in the
    ///   document after; one that has nothing but an id, and is not of `acls`,
    ///   needs none from who has any permission, and its content is looked at
    ///   by itself;
    /// - another set of attributes needs permission to write the element in the
    ///   document before, and must not put it under one that denies;
    /// - an element that is gone needs permission to write it; what was in it
    ///   is not looked at;
    /// - the elements that he may not write keep their order.
    ///
    /// # Errors
    /// What is not permitted first, in the order gone, new, changed, moved.
    pub fn judge(&self, after: &Document, changes: &Changes) -> Result<(), Denied> {
        let judge = Judge::of(self, changes.before(), after)?;
        judge.everything(changes).map_err(|refusal| judge.denied(refusal))
    }

    /// The same for a document that was replaced as a whole.
    ///
    /// # Errors
    /// As [`Acl::judge`].
    pub fn judge_replaced(&self, before: &Document, after: &Document) -> Result<(), Denied> {
        let judge = Judge::of(self, before, after)?;
        let (old, new) = (before.root(), after.root());
        let outcome = if old.name() == new.name() && old.xml_id() == new.xml_id() {
            judge.difference(old, new)
        } else {
            judge.deletion(old).and_then(|()| judge.creation(new, None))
        };
        outcome.map_err(|refusal| judge.denied(refusal))
    }
}

struct Judge<'a> {
    acl: &'a Acl,
    before: Marks<'a>,
    after: Marks<'a>,
}

/// What is refused, before it is put into words.
enum Refusal<'a> {
    Costly,
    Act(Act, NodeRef<'a>, Option<usize>),
}

type Verdict<'a> = Result<(), Refusal<'a>>;

impl From<TooCostly> for Refusal<'_> {
    fn from(_: TooCostly) -> Self {
        Self::Costly
    }
}

impl<'a> Judge<'a> {
    fn of(acl: &'a Acl, before: &'a Document, after: &'a Document) -> Result<Self, Denied> {
        let costly = |_| costly(acl);
        let before = Marks::of(acl, before).map_err(costly)?;
        let after = Marks::of(acl, after).map_err(costly)?;
        Ok(Self { acl, before, after })
    }

    fn denied(&self, refusal: Refusal<'_>) -> Denied {
        match refusal {
            Refusal::Costly => costly(self.acl),
            Refusal::Act(act, node, rule) => {
                let rule = rule.map(|at| format!("{} denies it", self.acl.rules[at].label));
                Denied { user: self.acl.user.clone(), act, path: node.path(), rule }
            }
        }
    }

    fn everything(&self, changes: &'a Changes) -> Verdict<'a> {
        let (before, after) = (self.before.doc, self.after.doc);
        let pairs = Pairs::of(changes, after);
        for old in &pairs.gone {
            self.deletion(*old)?;
        }
        for new in &pairs.new {
            let parent = new.parent().map(|up| before.node(up.id()));
            self.creation(*new, parent)?;
        }
        for (old, new) in &pairs.replaced {
            self.difference(*old, *new)?;
        }
        for new in changes.with_attrs_changed(after) {
            self.attributes(before.node(new.id()), new)?;
        }
        let mut parents: BTreeSet<NodeId> = BTreeSet::new();
        let moved = changes.moved(after).chain(pairs.replaced.iter().map(|(_, new)| *new));
        parents.extend(moved.filter_map(NodeRef::parent).map(NodeRef::id));
        for parent in parents {
            let children = pairs.children(before.node(parent), after.node(parent));
            self.order(&children)?;
        }
        Ok(())
    }

    /// An element of the document before and what has become of it.
    fn difference(&self, old: NodeRef<'a>, new: NodeRef<'a>) -> Verdict<'a> {
        let mut open = vec![(old, new)];
        while let Some((old, new)) = open.pop() {
            self.attributes(old, new)?;
            let (gone, created, same) = pair(old.children(), new.children());
            for node in gone {
                self.deletion(node)?;
            }
            for node in created {
                self.creation(node, Some(old))?;
            }
            self.order(&same)?;
            open.extend(same.into_iter().filter(|(old, _)| old.is_element()));
        }
        Ok(())
    }

    /// [ACL-3] An element that is gone. What was in it goes with it, as in the
    /// reference: who may write it may also write it anew without that.
    fn deletion(&self, old: NodeRef<'a>) -> Verdict<'a> {
        match self.before.standing(old)? {
            Standing::Writable => Ok(()),
            _ if mutant::active("ACL-3/remove") => Ok(()),
            Standing::Unsaid if mutant::active("ACL-3/weaken") => Ok(()),
            Standing::Unsaid => Err(Refusal::Act(Act::Delete, old, None)),
            Standing::Denied(rule) => Err(Refusal::Act(Act::Delete, old, Some(rule))),
        }
    }

    /// [ACL-4] Attributes of an element that was there.
    fn attributes(&self, old: NodeRef<'a>, new: NodeRef<'a>) -> Verdict<'a> {
        let Some(name) = attr_that_differs(old, new) else { return Ok(()) };
        let attribute = name.to_owned();
        match self.before.standing(old)? {
            Standing::Writable => {}
            _ if mutant::active("ACL-4/remove") => {}
            Standing::Unsaid => return Err(Refusal::Act(Act::Change { attribute }, old, None)),
            Standing::Denied(rule) => {
                return Err(Refusal::Act(Act::Change { attribute }, old, Some(rule)));
            }
        }
        match self.after.standing(new)? {
            Standing::Denied(rule) if !mutant::active("ACL-4/weaken") => {
                Err(Refusal::Act(Act::Hide { attribute }, old, Some(rule)))
            }
            _ => Ok(()),
        }
    }

    /// [ACL-5] A new node with all that is in it. `around` is the element
    /// before that its parent was.
    fn creation(&self, new: NodeRef<'a>, around: Option<NodeRef<'a>>) -> Verdict<'a> {
        let mut guarded = new.is("acls") || new.ancestors().any(|up| up.is("acls"));
        guarded &= !mutant::active("ACL-5/weaken");
        let parent = self.standing_around(new.parent(), around)?;
        let mut open = vec![(new, parent, guarded)];
        while let Some((node, around, guarded)) = open.pop() {
            let standing = around.below(self.after.own(node)?);
            let allowed = standing == Standing::Writable || mutant::active("ACL-5/remove");
            if !allowed && (guarded || !self.acl.has_any || !is_scaffold(node)) {
                let rule = match standing {
                    Standing::Denied(rule) => Some(rule),
                    Standing::Unsaid | Standing::Writable => None,
                };
                return Err(Refusal::Act(Act::Create, node, rule));
            }
            let inside = |child: NodeRef<'_>| guarded || child.is("acls");
            open.extend(node.children().map(|child| (child, standing, inside(child))));
        }
        Ok(())
    }

    /// What holds of a surviving element for what is new in it: what was said
    /// of it, or of those around it, before or is after.
    fn standing_around(
        &self,
        new: Option<NodeRef<'a>>,
        old: Option<NodeRef<'a>>,
    ) -> Result<Standing, TooCostly> {
        let (mut new, mut old) = (new, old);
        while let Some(node) = new {
            let was = old.map_or(Ok(Own::default()), |old| self.before.own(old))?;
            match self.after.own(node)?.and(was).standing() {
                Standing::Unsaid => {}
                said => return Ok(said),
            }
            (new, old) = (node.parent(), old.and_then(NodeRef::parent));
        }
        Ok(Standing::Unsaid)
    }

    /// [ACL-6] The children that are left of an element, by their order before.
    /// Those that are not his to write keep their order among themselves.
    fn order(&self, children: &[(NodeRef<'a>, NodeRef<'a>)]) -> Verdict<'a> {
        let Some(parent) = children.iter().find_map(|(_, new)| new.parent()) else { return Ok(()) };
        let places: BTreeMap<NodeId, usize> =
            parent.children().enumerate().map(|(at, child)| (child.id(), at)).collect();
        let place = |new: NodeRef<'_>| places.get(&new.id()).copied().unwrap_or(0);
        let is_as_before = children.is_sorted_by_key(|(_, new)| place(*new));
        if is_as_before || mutant::active("ACL-6/remove") {
            return Ok(());
        }
        let mut reached = 0;
        for (old, new) in children {
            let rule = match self.before.standing(*old)? {
                Standing::Writable => continue,
                Standing::Unsaid if mutant::active("ACL-6/weaken") => continue,
                Standing::Unsaid => None,
                Standing::Denied(rule) => Some(rule),
            };
            let at = place(*new);
            if at < reached {
                return Err(Refusal::Act(Act::Move, *old, rule));
            }
            reached = at;
        }
        Ok(())
    }
}

fn costly(acl: &Acl) -> Denied {
    Denied {
        user: acl.user.clone(),
        act: Act::Anything,
        path: "/".to_owned(),
        rule: Some("the user's ACL permissions are too many or too costly to evaluate".to_owned()),
    }
}

/// Whether it has nothing but an id, so that anybody may make it.
fn is_scaffold(node: NodeRef<'_>) -> bool {
    match node.kind() {
        Kind::Element => node.attrs().all(|attr| attr.name == "id"),
        Kind::Comment => true,
        Kind::Text | Kind::CData => false,
    }
}
