//! A recursive-descent parser for XPath expressions.

use super::XPathError;
use super::ast::{Axis, Expr, Function, NodeTest, Op, Step};
use super::lex::{Token, Tokens, syntax, tokens};

/// The nesting limit of parentheses, predicates and function arguments.
const MAX_NESTING: usize = 128;

/// The binary operators by precedence level, the loosest first.
const LEVELS: [&[(&str, Op)]; 7] = [
    &[("or", Op::Or)],
    &[("and", Op::And)],
    &[("=", Op::Eq), ("!=", Op::Ne)],
    &[("<", Op::Lt), ("<=", Op::Le), (">", Op::Gt), (">=", Op::Ge)],
    &[("+", Op::Add), ("-", Op::Sub)],
    &[("*", Op::Mul), ("div", Op::Div), ("mod", Op::Mod)],
    &[("|", Op::Union)],
];

/// The level of `|`. Unary minus binds just more loosely than this level.
const UNION_LEVEL: usize = 6;

pub(super) fn parse(text: &str) -> Result<Expr, XPathError> {
    let mut parser =
        Parser { tokens: tokens(text)?, at: 0, depth: 0, end: text.chars().count() + 1 };
    let expr = parser.expr()?;
    match parser.peek() {
        None => Ok(expr),
        Some(_) => Err(parser.error("unexpected text after the end of the expression")),
    }
}

struct Parser {
    tokens: Tokens,
    at: usize,
    depth: usize,
    end: usize,
}

impl Parser {
    fn peek(&self) -> Option<&Token> {
        self.tokens.get(self.at).map(|(_, token)| token)
    }

    fn peek_second(&self) -> Option<&Token> {
        self.tokens.get(self.at + 1).map(|(_, token)| token)
    }

    fn error(&self, reason: impl Into<String>) -> XPathError {
        let column = self.tokens.get(self.at).map_or(self.end, |(column, _)| *column);
        syntax(column, reason)
    }

    fn take(&mut self, symbol: &'static str) -> bool {
        let is_next = self.peek() == Some(&Token::Symbol(symbol));
        self.at += usize::from(is_next);
        is_next
    }

    fn expect_symbol(&mut self, symbol: &'static str) -> Result<(), XPathError> {
        if self.take(symbol) { Ok(()) } else { Err(self.error(format!("{symbol} is missing"))) }
    }

    fn expr(&mut self) -> Result<Expr, XPathError> {
        self.depth += 1;
        if self.depth > MAX_NESTING {
            return Err(XPathError::TooDeep { limit: MAX_NESTING });
        }
        let expr = self.level(0);
        self.depth -= 1;
        expr
    }

    fn level(&mut self, level: usize) -> Result<Expr, XPathError> {
        if level == UNION_LEVEL {
            return self.unary();
        }
        let mut left = self.level(level + 1)?;
        while let Some(op) = self.operator(level) {
            let right = self.level(level + 1)?;
            left = binary_expr(op, left, right);
        }
        Ok(left)
    }

    fn unary(&mut self) -> Result<Expr, XPathError> {
        let mut negative = false;
        let mut signs = 0;
        while self.take("-") {
            negative = !negative;
            signs += 1;
        }
        let mut left = self.path()?;
        while self.operator(UNION_LEVEL).is_some() {
            let right = self.path()?;
            left = left.then(Op::Union, right);
        }
        Ok(match (signs, negative) {
            (0, _) => left,
            (_, true) => Expr::Neg(Box::new(left)),
            // An even number of minus signs still converts the operand to a number.
            (_, false) => Expr::Neg(Box::new(Expr::Neg(Box::new(left)))),
        })
    }

    fn operator(&mut self, level: usize) -> Option<Op> {
        let symbol = match self.peek()? {
            Token::Symbol(symbol) => *symbol,
            Token::Times => "*",
            Token::Operator(name) => name,
            Token::Name(_) | Token::Literal(_) | Token::Number(_) => return None,
        };
        let found = LEVELS[level].iter().find(|(text, _)| *text == symbol)?.1;
        self.at += 1;
        Some(found)
    }

    fn path(&mut self) -> Result<Expr, XPathError> {
        if self.starts_filter() {
            let base = Box::new(self.primary()?);
            let mut predicates = Vec::new();
            while self.peek() == Some(&Token::Symbol("[")) {
                predicates.push(self.predicate()?);
            }
            let steps = self.further_steps()?;
            if predicates.is_empty() && steps.is_empty() {
                return Ok(*base);
            }
            return Ok(Expr::Filter { base, predicates, steps });
        }
        let mut steps = Vec::new();
        let absolute = matches!(self.peek(), Some(Token::Symbol("/" | "//")));
        if self.take("//") {
            steps.push(any_descendant());
            steps.push(self.step()?);
        } else if self.take("/") {
            if !self.starts_step() {
                return Ok(Expr::Path { absolute, steps });
            }
            steps.push(self.step()?);
        } else {
            steps.push(self.step()?);
        }
        steps.extend(self.further_steps()?);
        Ok(Expr::Path { absolute, steps: merge_descendant_steps(steps) })
    }

    fn further_steps(&mut self) -> Result<Vec<Step>, XPathError> {
        let mut steps = Vec::new();
        loop {
            if self.take("//") {
                steps.push(any_descendant());
            } else if !self.take("/") {
                return Ok(merge_descendant_steps(steps));
            }
            steps.push(self.step()?);
        }
    }

    fn starts_filter(&self) -> bool {
        match self.peek() {
            Some(Token::Literal(_) | Token::Number(_) | Token::Symbol("(")) => true,
            Some(Token::Name(name)) => {
                self.peek_second() == Some(&Token::Symbol("(")) && node_type(name).is_none()
            }
            _ => false,
        }
    }

    fn starts_step(&self) -> bool {
        matches!(self.peek(), Some(Token::Name(_) | Token::Symbol("." | ".." | "@" | "*")))
    }

    fn primary(&mut self) -> Result<Expr, XPathError> {
        let token = self.peek().cloned();
        match token {
            Some(Token::Literal(text)) => {
                self.at += 1;
                Ok(Expr::Literal(text))
            }
            Some(Token::Number(number)) => {
                self.at += 1;
                Ok(Expr::Number(number))
            }
            Some(Token::Name(name)) => self.call(&name),
            _ => {
                self.expect_symbol("(")?;
                let expr = self.expr()?;
                self.expect_symbol(")")?;
                Ok(expr)
            }
        }
    }

    fn call(&mut self, name: &str) -> Result<Expr, XPathError> {
        let (function, min_args, max_args) = Function::named(name)
            .ok_or_else(|| self.error(format!("unknown function {name}()")))?;
        let start = self.at;
        self.at += 1;
        self.expect_symbol("(")?;
        let mut args = Vec::new();
        if !self.take(")") {
            args.push(self.expr()?);
            while self.take(",") {
                args.push(self.expr()?);
            }
            self.expect_symbol(")")?;
        }
        if args.len() < min_args || args.len() > max_args {
            self.at = start;
            return Err(self.error(format!("{name}() does not take {} arguments", args.len())));
        }
        Ok(Expr::Call(function, args))
    }

    fn step(&mut self) -> Result<Step, XPathError> {
        let short = |axis| Step { axis, test: NodeTest::Node, predicates: Vec::new() };
        if self.take(".") {
            return Ok(short(Axis::Itself));
        }
        if self.take("..") {
            return Ok(short(Axis::Parent));
        }
        let axis = self.axis()?;
        let test = self.test()?;
        let mut predicates = Vec::new();
        while self.peek() == Some(&Token::Symbol("[")) {
            predicates.push(self.predicate()?);
        }
        Ok(Step { axis, test, predicates })
    }

    fn axis(&mut self) -> Result<Axis, XPathError> {
        if self.take("@") {
            return Ok(Axis::Attribute);
        }
        let (Some(Token::Name(name)), Some(Token::Symbol("::"))) =
            (self.peek(), self.peek_second())
        else {
            return Ok(Axis::Child);
        };
        let axis = Axis::named(name)
            .ok_or_else(|| self.error(format!("axis {name}:: is not supported")))?;
        self.at += 2;
        Ok(axis)
    }

    fn test(&mut self) -> Result<NodeTest, XPathError> {
        if self.take("*") {
            return Ok(NodeTest::Any);
        }
        let Some(Token::Name(name)) = self.peek().cloned() else {
            return Err(self.error("the name of an element or attribute is missing"));
        };
        self.at += 1;
        if !self.take("(") {
            return Ok(NodeTest::Name(name));
        }
        let test = node_type(&name)
            .ok_or_else(|| self.error(format!("{name}() cannot be used as a path step")))?;
        if test == NodeTest::Instruction && matches!(self.peek(), Some(Token::Literal(_))) {
            self.at += 1;
        }
        self.expect_symbol(")")?;
        Ok(test)
    }

    fn predicate(&mut self) -> Result<Expr, XPathError> {
        self.expect_symbol("[")?;
        let expr = self.expr()?;
        self.expect_symbol("]")?;
        Ok(expr)
    }
}

fn node_type(name: &str) -> Option<NodeTest> {
    Some(match name {
        "node" => NodeTest::Node,
        "text" => NodeTest::Text,
        "comment" => NodeTest::Comment,
        "processing-instruction" => NodeTest::Instruction,
        _ => return None,
    })
}

fn any_descendant() -> Step {
    Step { axis: Axis::DescendantOrSelf, test: NodeTest::Node, predicates: Vec::new() }
}

/// Rewrites `//name` into a single step on the descendant axis, unless a predicate depends on the
/// position.
fn merge_descendant_steps(steps: Vec<Step>) -> Vec<Step> {
    let mut out: Vec<Step> = Vec::new();
    for mut step in steps {
        let follows_any_descendant = out.last().is_some_and(|last| {
            last.axis == Axis::DescendantOrSelf
                && last.test == NodeTest::Node
                && last.predicates.is_empty()
        });
        let is_positional = step.predicates.iter().any(Expr::is_positional);
        if follows_any_descendant && step.axis == Axis::Child && !is_positional {
            out.pop();
            step.axis = Axis::Descendant;
        }
        out.push(step);
    }
    out
}

/// Builds a binary expression, using [`Expr::AttrIs`] for the common `@name = 'value'`.
fn binary_expr(op: Op, left: Expr, right: Expr) -> Expr {
    let (path, literal) = match (&left, &right) {
        (path @ Expr::Path { .. }, Expr::Literal(text))
        | (Expr::Literal(text), path @ Expr::Path { .. }) => (path, text),
        _ => return left.then(op, right),
    };
    if let (Some(name), Op::Eq | Op::Ne) = (path.own_attr(), op) {
        let (name, value) = (name.to_owned(), literal.clone());
        return Expr::AttrIs { name, value, equal: op == Op::Eq };
    }
    left.then(op, right)
}
