//! What users may know: their groups, and what they are told of changes.
//!
//! Whether they may ask and change is the CIB's to say; what is told to all who
//! listen is filtered here, which the reference does not do.

use cib::acl::{Acl, ReadablePatch, readable_patch};
use ha_xml::Document;
use sansio::edge::{Conn, Level, Output};
use sansio::mutant;

use crate::clients::session::Notice;
use crate::daemon::Based;
use crate::request::Request;

/// A user who is told of a change.
pub(crate) struct Listener<'a> {
    user: &'a str,
    groups: &'a [String],
    after: &'a Document,
}

impl Listener<'_> {
    fn acl(&self, document: &Document) -> Option<Acl> {
        let is_needed = cib::acl::needed(document, self.user);
        is_needed.then(|| Acl::of(document, self.user, self.groups))
    }

    /// [BASED-17] What he may know of the change from the document before: all,
    /// a part, or nothing.
    fn patch(&self, before: &Document) -> ReadablePatch {
        if mutant::active("BASED-17/remove") {
            return ReadablePatch::Whole;
        }
        let old = self.acl(before).filter(|_| !mutant::active("BASED-17/weaken"));
        let new = self.acl(self.after);
        readable_patch((before, old.as_ref()), (self.after, new.as_ref()))
    }
}

impl Based {
    /// The groups that the system has for whoever asks; not asked for those
    /// whom no permissions bind.
    pub(crate) fn groups(&self, user: Option<&str>) -> Vec<String> {
        match user {
            Some(user) if cib::acl::needed(self.cib.document(), user) => self.users.groups(user),
            _ => Vec::new(),
        }
    }

    /// Whether who asks may not know all: a digest of the whole would tell him
    /// whether he guessed the rest.
    pub(crate) fn is_restricted(&self, request: &Request) -> bool {
        let document = self.cib.document();
        request.attr("cib_user").is_some_and(|user| cib::acl::needed(document, user))
    }

    /// The CIB as a user sees it; nothing when he sees nothing of it.
    pub(crate) fn view(&self, user: Option<&str>) -> Option<Document> {
        let document = self.cib.document();
        match user.filter(|user| cib::acl::needed(document, user)) {
            Some(user) => Acl::of(document, user, &self.users.groups(user)).readable(document),
            None => Some(document.snapshot()),
        }
    }

    /// Whether somebody listens who may not see all.
    pub(crate) fn has_restricted_listeners(&self) -> bool {
        let document = self.cib.document();
        let mut listening = self.listeners(Notice::Diff).into_iter();
        listening.any(|(_, user)| cib::acl::needed(document, &user))
    }

    /// Who listens, with the names of their users.
    fn listeners(&self, notice: Notice) -> Vec<(Conn, String)> {
        let wanting = self.sessions.iter().filter(|(_, session)| session.wants(notice));
        let named = wanting.filter_map(|(conn, _)| {
            self.clients.get(*conn).map(|client| (*conn, client.user.clone()))
        });
        named.collect()
    }

    /// Tells all who listen of a change: as it is those who may see
    /// all of it, others the part that they may see, in the words that `part`
    /// finds for the patchset.
    pub(crate) fn notify_each(
        &mut self,
        notice: Notice,
        text: &str,
        before: &Document,
        part: impl Fn(&Document) -> String,
    ) {
        let after = self.cib.document().snapshot();
        // Many clients are often of few users.
        let mut known: Vec<(String, Option<String>)> = Vec::new();
        for (conn, user) in self.listeners(notice) {
            if !known.iter().any(|(name, _)| *name == user) {
                let groups = self.users.groups(&user);
                let listener = Listener { user: &user, groups: &groups, after: &after };
                let told = match listener.patch(before) {
                    ReadablePatch::Whole => Some(text.to_owned()),
                    ReadablePatch::Part(patch) => Some(part(&patch)),
                    ReadablePatch::Nothing => None,
                };
                known.push((user.clone(), told));
            }
            let told = known.iter().find(|(name, _)| *name == user);
            let Some((_, Some(told))) = told else { continue };
            if self.remote.has_session(conn) {
                self.notify_remote(conn, told);
                continue;
            }
            match self.clients.event(messaging::ipc::Flags::NONE, told.as_bytes()) {
                Ok(frame) => self.out.push(Output::Frame { conn, frame }),
                Err(why) => {
                    self.log(Level::Warning, format!("Could not notify a client: {why}"));
                }
            }
        }
    }
}
