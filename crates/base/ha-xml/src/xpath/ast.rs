//! The syntax tree of an XPath expression.

/// A binary operator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Op {
    Or,
    And,
    Eq,
    Ne,
    Lt,
    Le,
    Gt,
    Ge,
    Add,
    Sub,
    Mul,
    Div,
    Mod,
    Union,
}

#[derive(Debug, Clone)]
pub(super) enum Expr {
    /// An operand and the operators applied to it from left to right. The list is
    /// flat, so that a long union does not make the tree deep.
    Chain(Box<Expr>, Vec<(Op, Expr)>),
    Neg(Box<Expr>),
    Literal(String),
    Number(f64),
    Call(Function, Vec<Expr>),
    /// A location path, from the document node if `absolute` and otherwise from the context node.
    Path {
        absolute: bool,
        steps: Vec<Step>,
    },
    /// A primary expression, followed by predicates and further steps.
    Filter {
        base: Box<Expr>,
        predicates: Vec<Expr>,
        steps: Vec<Step>,
    },
    /// `@name = 'value'`, or `!=` if not `equal`. Most predicates have this form.
    AttrIs {
        name: String,
        value: String,
        equal: bool,
    },
}

#[derive(Debug, Clone)]
pub(super) struct Step {
    pub(super) axis: Axis,
    pub(super) test: NodeTest,
    pub(super) predicates: Vec<Expr>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Axis {
    Ancestor,
    AncestorOrSelf,
    Attribute,
    Child,
    Descendant,
    DescendantOrSelf,
    Following,
    FollowingSibling,
    Parent,
    Preceding,
    PrecedingSibling,
    /// The `self` axis.
    Itself,
}

impl Axis {
    pub(super) fn named(name: &str) -> Option<Self> {
        Some(match name {
            "ancestor" => Self::Ancestor,
            "ancestor-or-self" => Self::AncestorOrSelf,
            "attribute" => Self::Attribute,
            "child" => Self::Child,
            "descendant" => Self::Descendant,
            "descendant-or-self" => Self::DescendantOrSelf,
            "following" => Self::Following,
            "following-sibling" => Self::FollowingSibling,
            "parent" => Self::Parent,
            "preceding" => Self::Preceding,
            "preceding-sibling" => Self::PrecedingSibling,
            "self" => Self::Itself,
            _ => return None,
        })
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum NodeTest {
    /// `*`
    Any,
    Name(String),
    /// `node()`
    Node,
    /// `text()`
    Text,
    /// `comment()`
    Comment,
    /// `processing-instruction()`, which matches nothing because the parser drops them.
    Instruction,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Function {
    Boolean,
    Ceiling,
    Concat,
    Contains,
    Count,
    False,
    Floor,
    Id,
    Lang,
    Last,
    LocalName,
    Name,
    NamespaceUri,
    NormalizeSpace,
    Not,
    Number,
    Position,
    Round,
    StartsWith,
    String,
    StringLength,
    Substring,
    SubstringAfter,
    SubstringBefore,
    Sum,
    Translate,
    True,
}

impl Function {
    /// The function with this name, and its minimum and maximum number of arguments.
    pub(super) fn named(name: &str) -> Option<(Self, usize, usize)> {
        Some(match name {
            "boolean" => (Self::Boolean, 1, 1),
            "ceiling" => (Self::Ceiling, 1, 1),
            "concat" => (Self::Concat, 2, usize::MAX),
            "contains" => (Self::Contains, 2, 2),
            "count" => (Self::Count, 1, 1),
            "false" => (Self::False, 0, 0),
            "floor" => (Self::Floor, 1, 1),
            "id" => (Self::Id, 1, 1),
            "lang" => (Self::Lang, 1, 1),
            "last" => (Self::Last, 0, 0),
            "local-name" => (Self::LocalName, 0, 1),
            "name" => (Self::Name, 0, 1),
            "namespace-uri" => (Self::NamespaceUri, 0, 1),
            "normalize-space" => (Self::NormalizeSpace, 0, 1),
            "not" => (Self::Not, 1, 1),
            "number" => (Self::Number, 0, 1),
            "position" => (Self::Position, 0, 0),
            "round" => (Self::Round, 1, 1),
            "starts-with" => (Self::StartsWith, 2, 2),
            "string" => (Self::String, 0, 1),
            "string-length" => (Self::StringLength, 0, 1),
            "substring" => (Self::Substring, 2, 3),
            "substring-after" => (Self::SubstringAfter, 2, 2),
            "substring-before" => (Self::SubstringBefore, 2, 2),
            "sum" => (Self::Sum, 1, 1),
            "translate" => (Self::Translate, 3, 3),
            "true" => (Self::True, 0, 0),
            _ => return None,
        })
    }
}

impl Expr {
    /// This expression with one more operator applied to its value.
    pub(super) fn then(self, op: Op, right: Self) -> Self {
        match self {
            Self::Chain(first, mut rest) => {
                rest.push((op, right));
                Self::Chain(first, rest)
            }
            first => Self::Chain(Box::new(first), vec![(op, right)]),
        }
    }

    /// The operands of a union; any other expression is its own single operand.
    pub(super) fn union_operands(&self) -> Vec<&Self> {
        match self {
            Self::Chain(first, rest) if rest.iter().all(|(op, _)| *op == Op::Union) => {
                std::iter::once(&**first).chain(rest.iter().map(|(_, operand)| operand)).collect()
            }
            other => vec![other],
        }
    }

    /// Whether this is a path whose last step can match nothing but elements.
    pub(super) fn ends_in_elements(&self) -> bool {
        let Self::Path { steps, .. } = self else { return false };
        steps.last().is_some_and(|last| {
            last.axis != Axis::Attribute
                && !matches!(last.axis, Axis::Itself | Axis::AncestorOrSelf)
                && matches!(last.test, NodeTest::Name(_) | NodeTest::Any)
        })
    }

    /// The attribute's name if this expression is `@name`.
    pub(super) fn own_attr(&self) -> Option<&str> {
        let Self::Path { absolute: false, steps } = self else { return None };
        match &steps[..] {
            [Step { axis: Axis::Attribute, test: NodeTest::Name(name), predicates }]
                if predicates.is_empty() =>
            {
                Some(name)
            }
            _ => None,
        }
    }

    /// Whether this expression, as a predicate, depends on the context position or size. It does if
    /// it may evaluate to a number, or calls `position()` or `last()`.
    pub(super) fn is_positional(&self) -> bool {
        self.may_be_number() || self.uses_position()
    }

    fn may_be_number(&self) -> bool {
        match self {
            Self::Number(_) | Self::Neg(_) => true,
            Self::Chain(_, rest) => {
                matches!(rest.last(), Some((Op::Add | Op::Sub | Op::Mul | Op::Div | Op::Mod, _)))
            }
            Self::Call(function, _) => matches!(
                function,
                Function::Ceiling
                    | Function::Count
                    | Function::Floor
                    | Function::Last
                    | Function::Number
                    | Function::Position
                    | Function::Round
                    | Function::StringLength
                    | Function::Sum
            ),
            Self::Filter { base, predicates, steps } => {
                predicates.is_empty() && steps.is_empty() && base.may_be_number()
            }
            Self::Literal(_) | Self::Path { .. } | Self::AttrIs { .. } => false,
        }
    }

    fn uses_position(&self) -> bool {
        match self {
            Self::Call(Function::Last | Function::Position, _) => true,
            Self::Call(_, args) => args.iter().any(Self::uses_position),
            Self::Chain(first, rest) => {
                first.uses_position() || rest.iter().any(|(_, operand)| operand.uses_position())
            }
            Self::Neg(a) => a.uses_position(),
            Self::Filter { base, .. } => base.uses_position(),
            Self::Literal(_) | Self::Number(_) | Self::Path { .. } | Self::AttrIs { .. } => false,
        }
    }
}
