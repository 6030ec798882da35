//! XPath's core function library.

use super::XPathError;
use super::ast::{Expr, Function};
use super::eval::Context;
use super::evaluation::Evaluation;
use super::number;
use super::raw_value::{Item, NodeSet, RawValue, as_bool};

impl Evaluation<'_> {
    pub(super) fn call(
        &self,
        function: Function,
        args: &[Expr],
        context: Context,
    ) -> Result<RawValue, XPathError> {
        Ok(match function {
            Function::True => RawValue::Bool(true),
            Function::False => RawValue::Bool(false),
            Function::Not => RawValue::Bool(!self.truth(&args[0], context)?),
            Function::Boolean => RawValue::Bool(as_bool(&self.eval(&args[0], context)?)),
            Function::Contains | Function::StartsWith | Function::Lang => {
                RawValue::Bool(self.call_boolean(function, args, context)?)
            }
            // Only a DTD can declare an attribute as an ID, and documents have none.
            Function::Id => {
                self.eval(&args[0], context)?;
                RawValue::Nodes(NodeSet::default())
            }
            Function::Ceiling
            | Function::Count
            | Function::Floor
            | Function::Last
            | Function::Number
            | Function::Position
            | Function::Round
            | Function::StringLength
            | Function::Sum => RawValue::Number(self.call_numeric(function, args, context)?),
            _ => {
                let text = self.call_string(function, args, context)?;
                self.spend(text.len() / 16)?;
                RawValue::Text(text)
            }
        })
    }

    fn call_boolean(
        &self,
        function: Function,
        args: &[Expr],
        context: Context,
    ) -> Result<bool, XPathError> {
        let first = self.text(&args[0], context)?;
        if function == Function::Lang {
            return Ok(self.is_lang(context.item, &first));
        }
        let second = self.text(&args[1], context)?;
        self.spend(first.len() / 16)?;
        Ok(if function == Function::Contains {
            first.contains(&*second)
        } else {
            first.starts_with(&*second)
        })
    }

    fn call_numeric(
        &self,
        function: Function,
        args: &[Expr],
        context: Context,
    ) -> Result<f64, XPathError> {
        #[expect(clippy::cast_precision_loss, reason = "fewer nodes than 2^52")]
        let count = |n: usize| n as f64;
        let number = || match args.first() {
            Some(arg) => self.number(arg, context),
            None => Ok(number::read(&self.string_value(context.item)?)),
        };
        Ok(match function {
            Function::Last => count(context.size),
            Function::Position => count(context.position),
            Function::Count => count(self.nodes(&args[0], context)?.items.len()),
            Function::Ceiling => number()?.ceil(),
            Function::Floor => number()?.floor(),
            Function::Round => number::round(number()?),
            Function::StringLength => {
                count(self.arg_or_context_text(args, context)?.chars().count())
            }
            Function::Sum => {
                let mut sum = 0.0;
                for item in self.nodes(&args[0], context)?.items {
                    sum += number::read(&self.string_value(item)?);
                }
                sum
            }
            _ => number()?,
        })
    }

    fn call_string(
        &self,
        function: Function,
        args: &[Expr],
        context: Context,
    ) -> Result<String, XPathError> {
        let text = |at: usize| self.text(&args[at], context);
        Ok(match function {
            Function::Concat => {
                let mut out = String::new();
                for arg in args {
                    out.push_str(&self.text(arg, context)?);
                }
                out
            }
            Function::SubstringBefore => {
                let (whole, part) = (text(0)?, text(1)?);
                whole.split_once(&*part).map_or(String::new(), |(before, _)| before.to_owned())
            }
            Function::SubstringAfter => {
                let (whole, part) = (text(0)?, text(1)?);
                whole.split_once(&*part).map_or(String::new(), |(_, after)| after.to_owned())
            }
            Function::Substring => self.substring(args, context)?,
            Function::NormalizeSpace => {
                let value = self.arg_or_context_text(args, context)?;
                let words = value.split([' ', '\t', '\r', '\n']).filter(|word| !word.is_empty());
                words.collect::<Vec<_>>().join(" ")
            }
            Function::Translate => {
                let (whole, from, to) = (text(0)?, text(1)?, text(2)?);
                self.spend(whole.len() * from.len() / 16)?;
                translate(&whole, &from, &to)
            }
            Function::Name | Function::LocalName => self.name_of(args, context)?,
            Function::NamespaceUri => {
                self.name_of(args, context)?;
                String::new()
            }
            _ => self.arg_or_context_text(args, context)?,
        })
    }

    fn arg_or_context_text(&self, args: &[Expr], context: Context) -> Result<String, XPathError> {
        match args.first() {
            Some(arg) => Ok(self.text(arg, context)?.into_owned()),
            None => Ok(self.string_value(context.item)?.into_owned()),
        }
    }

    fn name_of(&self, args: &[Expr], context: Context) -> Result<String, XPathError> {
        let item = match args.first() {
            Some(arg) => self.nodes(arg, context)?.items.first().copied(),
            None => Some(context.item),
        };
        Ok(match item {
            Some(Item::Node(node)) if self.doc.node(node).is_element() => {
                self.doc.node(node).name().to_owned()
            }
            Some(Item::Attr(node, at)) => {
                let attr = self.doc.node(node).attrs().nth(usize::from(at));
                attr.map_or(String::new(), |attr| attr.name.to_owned())
            }
            _ => String::new(),
        })
    }

    fn substring(&self, args: &[Expr], context: Context) -> Result<String, XPathError> {
        let text = self.text(&args[0], context)?;
        let from = number::round(self.number(&args[1], context)?);
        let to = match args.get(2) {
            Some(len) => from + number::round(self.number(len, context)?),
            None => f64::INFINITY,
        };
        let positions = (1u32..).map(f64::from);
        let inside = text.chars().zip(positions).filter(|(_, at)| *at >= from && *at < to);
        Ok(inside.map(|(c, _)| c).collect())
    }

    fn is_lang(&self, item: Item, wanted: &str) -> bool {
        let node = match item {
            Item::Document => return false,
            Item::Node(node) | Item::Attr(node, _) => self.doc.node(node),
        };
        let mut self_and_ancestors = std::iter::once(node).chain(node.ancestors());
        let lang = self_and_ancestors.find_map(|node| node.attr("xml:lang"));
        lang.is_some_and(|lang| {
            let (lang, wanted) = (lang.to_ascii_lowercase(), wanted.to_ascii_lowercase());
            lang.strip_prefix(&*wanted).is_some_and(|rest| rest.is_empty() || rest.starts_with('-'))
        })
    }
}

fn translate(text: &str, from: &str, to: &str) -> String {
    let from: Vec<char> = from.chars().collect();
    let to: Vec<char> = to.chars().collect();
    let map = |c: char| match from.iter().position(|other| *other == c) {
        Some(at) => to.get(at).copied(),
        None => Some(c),
    };
    text.chars().filter_map(map).collect()
}
