//! From tokens to a tree, one function for each level of the grammar.

use super::XPathError;
use super::lex::{Token, Tokens, syntax, tokens};
use super::tree::{Axis, Expr, Function, Op, Step, Test};

/// How deep parentheses, predicates and arguments may be nested.
const DEEPEST: usize = 128;

/// Operators by level, the loosest first; the last level has the union.
const LEVELS: [&[(&str, Op)]; 7] = [
    &[("or", Op::Or)],
    &[("and", Op::And)],
    &[("=", Op::Eq), ("!=", Op::Ne)],
    &[("<", Op::Lt), ("<=", Op::Le), (">", Op::Gt), (">=", Op::Ge)],
    &[("+", Op::Add), ("-", Op::Sub)],
    &[("*", Op::Mul), ("div", Op::Div), ("mod", Op::Mod)],
    &[("|", Op::Union)],
];

/// The level of the union, before which a minus stands.
const UNION: usize = 6;

pub(super) fn parse(text: &str) -> Result<Expr, XPathError> {
    let mut parser =
        Parser { tokens: tokens(text)?, at: 0, depth: 0, end: text.chars().count() + 1 };
    let expr = parser.expr()?;
    match parser.peek() {
        None => Ok(expr),
        Some(_) => Err(parser.fault("unexpected text after the end of the expression")),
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

    fn behind(&self) -> Option<&Token> {
        self.tokens.get(self.at + 1).map(|(_, token)| token)
    }

    fn fault(&self, what: impl Into<String>) -> XPathError {
        let column = self.tokens.get(self.at).map_or(self.end, |(column, _)| *column);
        syntax(column, what)
    }

    fn take(&mut self, sign: &'static str) -> bool {
        let is_it = self.peek() == Some(&Token::Sign(sign));
        self.at += usize::from(is_it);
        is_it
    }

    fn need(&mut self, sign: &'static str) -> Result<(), XPathError> {
        if self.take(sign) { Ok(()) } else { Err(self.fault(format!("{sign} is missing"))) }
    }

    fn expr(&mut self) -> Result<Expr, XPathError> {
        self.depth += 1;
        if self.depth > DEEPEST {
            return Err(XPathError::TooDeep { limit: DEEPEST });
        }
        let expr = self.level(0);
        self.depth -= 1;
        expr
    }

    fn level(&mut self, level: usize) -> Result<Expr, XPathError> {
        if level == UNION {
            return self.unary();
        }
        let mut left = self.level(level + 1)?;
        while let Some(op) = self.operator(level) {
            let right = self.level(level + 1)?;
            left = simpler(op, left, right);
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
        while self.operator(UNION).is_some() {
            let right = self.path()?;
            left = left.then(Op::Union, right);
        }
        Ok(match (signs, negative) {
            (0, _) => left,
            (_, true) => Expr::Neg(Box::new(left)),
            // Two minus signs make a number of it all the same.
            (_, false) => Expr::Neg(Box::new(Expr::Neg(Box::new(left)))),
        })
    }

    fn operator(&mut self, level: usize) -> Option<Op> {
        let sign = match self.peek()? {
            Token::Sign(sign) => *sign,
            Token::Times => "*",
            Token::Operator(name) => name,
            Token::Name(_) | Token::Literal(_) | Token::Number(_) => return None,
        };
        let found = LEVELS[level].iter().find(|(text, _)| *text == sign)?.1;
        self.at += 1;
        Some(found)
    }

    fn path(&mut self) -> Result<Expr, XPathError> {
        if self.starts_filter() {
            let base = Box::new(self.primary()?);
            let mut predicates = Vec::new();
            while self.peek() == Some(&Token::Sign("[")) {
                predicates.push(self.predicate()?);
            }
            let steps = self.further_steps()?;
            if predicates.is_empty() && steps.is_empty() {
                return Ok(*base);
            }
            return Ok(Expr::Filter { base, predicates, steps });
        }
        let mut steps = Vec::new();
        let absolute = matches!(self.peek(), Some(Token::Sign("/" | "//")));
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
        Ok(Expr::Path { absolute, steps: joined(steps) })
    }

    fn further_steps(&mut self) -> Result<Vec<Step>, XPathError> {
        let mut steps = Vec::new();
        loop {
            if self.take("//") {
                steps.push(any_descendant());
            } else if !self.take("/") {
                return Ok(joined(steps));
            }
            steps.push(self.step()?);
        }
    }

    fn starts_filter(&self) -> bool {
        match self.peek() {
            Some(Token::Literal(_) | Token::Number(_) | Token::Sign("(")) => true,
            Some(Token::Name(name)) => {
                self.behind() == Some(&Token::Sign("(")) && node_type(name).is_none()
            }
            _ => false,
        }
    }

    fn starts_step(&self) -> bool {
        matches!(self.peek(), Some(Token::Name(_) | Token::Sign("." | ".." | "@" | "*")))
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
                self.need("(")?;
                let expr = self.expr()?;
                self.need(")")?;
                Ok(expr)
            }
        }
    }

    fn call(&mut self, name: &str) -> Result<Expr, XPathError> {
        let (function, fewest, most) = Function::named(name)
            .ok_or_else(|| self.fault(format!("unknown function {name}()")))?;
        let start = self.at;
        self.at += 1;
        self.need("(")?;
        let mut args = Vec::new();
        if !self.take(")") {
            args.push(self.expr()?);
            while self.take(",") {
                args.push(self.expr()?);
            }
            self.need(")")?;
        }
        if args.len() < fewest || args.len() > most {
            self.at = start;
            return Err(self.fault(format!("{name}() does not take {} arguments", args.len())));
        }
        Ok(Expr::Call(function, args))
    }

    fn step(&mut self) -> Result<Step, XPathError> {
        let short = |axis| Step { axis, test: Test::Node, predicates: Vec::new() };
        if self.take(".") {
            return Ok(short(Axis::Itself));
        }
        if self.take("..") {
            return Ok(short(Axis::Parent));
        }
        let axis = self.axis()?;
        let test = self.test()?;
        let mut predicates = Vec::new();
        while self.peek() == Some(&Token::Sign("[")) {
            predicates.push(self.predicate()?);
        }
        Ok(Step { axis, test, predicates })
    }

    fn axis(&mut self) -> Result<Axis, XPathError> {
        if self.take("@") {
            return Ok(Axis::Attribute);
        }
        let (Some(Token::Name(name)), Some(Token::Sign("::"))) = (self.peek(), self.behind())
        else {
            return Ok(Axis::Child);
        };
        let axis = Axis::named(name)
            .ok_or_else(|| self.fault(format!("axis {name}:: is not supported")))?;
        self.at += 2;
        Ok(axis)
    }

    fn test(&mut self) -> Result<Test, XPathError> {
        if self.take("*") {
            return Ok(Test::Any);
        }
        let Some(Token::Name(name)) = self.peek().cloned() else {
            return Err(self.fault("the name of an element or attribute is missing"));
        };
        self.at += 1;
        if !self.take("(") {
            return Ok(Test::Name(name));
        }
        let test = node_type(&name)
            .ok_or_else(|| self.fault(format!("{name}() cannot be used as a path step")))?;
        if test == Test::Instruction && matches!(self.peek(), Some(Token::Literal(_))) {
            self.at += 1;
        }
        self.need(")")?;
        Ok(test)
    }

    fn predicate(&mut self) -> Result<Expr, XPathError> {
        self.need("[")?;
        let expr = self.expr()?;
        self.need("]")?;
        Ok(expr)
    }
}

fn node_type(name: &str) -> Option<Test> {
    Some(match name {
        "node" => Test::Node,
        "text" => Test::Text,
        "comment" => Test::Comment,
        "processing-instruction" => Test::Instruction,
        _ => return None,
    })
}

fn any_descendant() -> Step {
    Step { axis: Axis::DescendantOrSelf, test: Test::Node, predicates: Vec::new() }
}

/// `//name` searches the descendants at once where no predicate counts.
fn joined(steps: Vec<Step>) -> Vec<Step> {
    let mut out: Vec<Step> = Vec::new();
    for mut step in steps {
        let behind_any = out.last().is_some_and(|last| {
            last.axis == Axis::DescendantOrSelf
                && last.test == Test::Node
                && last.predicates.is_empty()
        });
        let counts = step.predicates.iter().any(Expr::is_positional);
        if behind_any && step.axis == Axis::Child && !counts {
            out.pop();
            step.axis = Axis::Descendant;
        }
        out.push(step);
    }
    out
}

/// The tree of two sides, or the short form of what most predicates are.
fn simpler(op: Op, left: Expr, right: Expr) -> Expr {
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
