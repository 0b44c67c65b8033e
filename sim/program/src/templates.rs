//! Templates and expressions, in the language Jinja.

use std::collections::BTreeMap;
use std::fmt;
use std::net::{Ipv4Addr, Ipv6Addr};
use std::sync::{Arc, LazyLock};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use minijinja::machinery::{Instruction, get_compiled_template};
use minijinja::value::{Enumerator, Object, ValueKind};
use minijinja::{Environment, Error, ErrorKind, UndefinedBehavior, Value};
use netsplit::{NodeId, SortedSet};
use netsplit_format::source::shell_words;
use netsplit_testbed::scenario::Name;

use crate::text::joined;
use crate::values::Words;

/// The variables of a template.
pub(crate) type Variables = BTreeMap<Name, Value>;

/// Variables whose names no scenario has chosen.
pub(crate) fn fixed(all: impl IntoIterator<Item = (&'static str, Value)>) -> Variables {
    let named = |(name, value)| (Name::Borrowed(name), value);
    all.into_iter().map(named).collect()
}

/// A template with an endless loop ends after this many steps.
const FUEL: u64 = 1_000_000;

/// In a template, what is undefined is a mistake.
static TEMPLATES: LazyLock<Environment<'static>> =
    LazyLock::new(|| environment(UndefinedBehavior::SemiStrict));
/// In an expression it is a field that a response lacks.
static EXPRESSIONS: LazyLock<Environment<'static>> =
    LazyLock::new(|| environment(UndefinedBehavior::Chainable));

fn environment(undefined: UndefinedBehavior) -> Environment<'static> {
    let mut environment = Environment::new();
    environment.set_undefined_behavior(undefined);
    environment.set_fuel(Some(FUEL));
    environment.set_formatter(|out, _, value| Ok(out.write_str(&text_of(value))?));
    environment.add_filter("base64", |value: Value| {
        BASE64_STANDARD.encode(text_of(&value))
    });
    environment.add_filter("from_base64", |value: Value| -> Result<Value, Error> {
        let Some(text) = value.as_str() else {
            return Ok(value);
        };
        let bytes = BASE64_STANDARD.decode(text);
        let bytes = bytes.map_err(|it| Error::new(ErrorKind::InvalidOperation, it.to_string()))?;
        Ok(String::from_utf8_lossy(&bytes).into())
    });
    environment
}

/// A value as a template writes it. Jinja has Python's `None` and `True`, which are no JSON.
fn text_of(value: &Value) -> String {
    let is_node = value.downcast_object_ref::<Node>().is_some();
    match value.kind() {
        ValueKind::None | ValueKind::Bool | ValueKind::Seq | ValueKind::Map if !is_node => {
            serde_json::to_string(value).unwrap_or_else(|_| value.to_string())
        }
        _ => value.to_string(),
    }
}

/// A node in a template. By itself it is written as its name.
#[derive(Clone, Debug)]
pub(crate) struct Node {
    pub(crate) id: NodeId,
    pub(crate) address: Ipv4Addr,
    pub(crate) address6: Ipv6Addr,
    pub(crate) class: Name,
}

impl Node {
    pub(crate) const FIELDS: &[&str] = &["name", "number", "address", "address6", "class"];

    pub(crate) fn field(&self, name: &str) -> Option<Value> {
        Some(match name {
            "name" => self.id.to_string().into(),
            "number" => self.id.number().into(),
            "address" => self.address.to_string().into(),
            "address6" => self.address6.to_string().into(),
            "class" => (*self.class).into(),
            _ => return None,
        })
    }

    pub(crate) fn value(&self) -> Value {
        Value::from_object(self.clone())
    }
}

impl Object for Node {
    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        self.field(key.as_str()?)
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        Enumerator::Str(Node::FIELDS)
    }

    fn render(self: &Arc<Self>, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.id)
    }
}

fn context(variables: &Variables) -> Value {
    Value::from_pairs(variables.clone())
}

/// The error in words, with the part of the text that it is about.
fn explain(error: &Error, text: &str) -> String {
    let part = error.range().and_then(|it| text.get(it));
    let part = part.map_or_else(String::new, |it| format!(" at `{it}`"));
    let detail = error
        .detail()
        .map_or_else(String::new, |it| format!(": {it}"));
    format!("{}{part}{detail}", error.kind())
}

/// Refuses a filter, test, function or method that does not exist.
fn check_call(instruction: &Instruction, is_local: impl Fn(&str) -> bool) -> Result<(), String> {
    let mut state = TEMPLATES.empty_state();
    let is_missing = |error: Error| {
        matches!(
            error.kind(),
            ErrorKind::UnknownFilter | ErrorKind::UnknownTest
        )
    };
    let (what, name, help) = match *instruction {
        Instruction::ApplyFilter(name, ..)
            if state.apply_filter(name, &[]).is_err_and(is_missing) =>
        {
            (
                "filter",
                name,
                "use one of Jinja, `base64` or `from_base64`",
            )
        }
        Instruction::PerformTest(name, ..)
            if state.perform_test(name, &[]).is_err_and(is_missing) =>
        {
            (
                "test",
                name,
                "use one of Jinja, such as `defined` or `none`",
            )
        }
        Instruction::CallFunction(name, _) if !is_global(name) && !is_local(name) => (
            "function",
            name,
            "a conversion is a filter, as in `body | int`",
        ),
        // These are the methods of `loop`, and no other value has any.
        Instruction::CallMethod(name, _) if !["cycle", "changed"].contains(&name) => {
            ("method", name, "use a filter, as in `body | trim`")
        }
        _ => return Ok(()),
    };
    Err(format!("there is no {what} `{name}`: {help}"))
}

fn is_global(name: &str) -> bool {
    TEMPLATES.globals().any(|it| it.0 == name)
}

/// Refuses a variable that does not exist, and such a field of a node. The path is as in `node.address`.
fn check_variable(path: &str, variables: &Variables) -> Result<(), String> {
    let mut names = path.split('.');
    let name = names.next().unwrap_or_default();
    let Some(value) = variables.get(name) else {
        let known = joined(variables.keys(), ", ");
        return Err(format!("there is no variable `{name}` here, only {known}"));
    };
    match value.downcast_object_ref::<Node>().and(names.next()) {
        Some(field) if !Node::FIELDS.contains(&field) => {
            let known = Node::FIELDS.join(", ");
            Err(format!("a node has no `{field}`, only {known}"))
        }
        _ => Ok(()),
    }
}

/// Checks the syntax and all names of a template, also in branches that these variables do not take.
pub(crate) fn check(template: &str, variables: &Variables) -> Result<(), String> {
    let compiled = TEMPLATES.template_from_str(template);
    let compiled = compiled.map_err(|error| explain(&error, template))?;
    let all = &get_compiled_template(&compiled).instructions;
    let instructions = || (0..).map_while(|index| all.get(index));
    let is_local = |name: &str| {
        instructions().any(|it| match it {
            Instruction::StoreLocal(local) => *local == name,
            Instruction::PushLoop(_) => name == "loop",
            _ => false,
        })
    };
    instructions().try_for_each(|it| check_call(it, is_local))?;
    let used = SortedSet::from_iter(compiled.undeclared_variables(true));
    let mut given = used.iter().filter(|path| {
        let name = path.split('.').next().unwrap_or_default();
        !is_local(name) && !is_global(name)
    });
    given.try_for_each(|path| check_variable(path, variables))
}

/// Whether a template has this variable.
pub(crate) fn uses(template: &str, variable: &str) -> bool {
    template.contains(variable)
        && (TEMPLATES.template_from_str(template))
            .is_ok_and(|it| it.undeclared_variables(false).contains(variable))
}

/// [`check`]s a template, and fills it in.
pub(crate) fn render(template: &str, variables: &Variables) -> Result<String, String> {
    check(template, variables)?;
    fill(template, variables)
}

/// Fills in a template that has been checked.
pub(crate) fn fill(template: &str, variables: &Variables) -> Result<String, String> {
    let text = TEMPLATES.render_str(template, context(variables));
    let mut text = text.map_err(|error| explain(&error, template))?;
    // Jinja drops the last line end, which some files of configuration need.
    if template.ends_with('\n') {
        text.push('\n');
    }
    Ok(text)
}

/// The words of a command line. A string is split as a shell would.
pub(crate) fn render_words(command: &Words, variables: &Variables) -> Result<Vec<String>, String> {
    match command {
        Words::List(words) => words.iter().map(|it| render(it, variables)).collect(),
        Words::Text(text) => Ok(shell_words(&render(text, variables)?)?),
    }
}

/// Checks an expression. The variables stand for any response, so only errors count that no value can cause.
pub(crate) fn check_expression(text: &str, variables: &Variables) -> Result<(), String> {
    let compiled = EXPRESSIONS.compile_expression_owned(text.to_owned());
    let compiled = compiled.map_err(|error| explain(&error, text))?;
    check(&format!("{{{{ ({text}) }}}}"), variables)?;
    let is_mistake = |error: &Error| {
        use ErrorKind::{MissingArgument, TooManyArguments, UnknownFilter, UnknownTest};
        matches!(
            error.kind(),
            MissingArgument | TooManyArguments | UnknownFilter | UnknownTest
        )
    };
    let mistake = compiled.eval(context(variables)).err().filter(is_mistake);
    mistake.map_or(Ok(()), |error| Err(explain(&error, text)))
}

pub(crate) fn evaluate(text: &str, variables: &Variables) -> Result<Value, String> {
    let compiled = EXPRESSIONS.compile_expression_owned(text.to_owned());
    let value = compiled.and_then(|it| it.eval(context(variables)));
    value.map_err(|error| explain(&error, text))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn variables() -> Variables {
        let node = Node {
            id: NodeId::server(1),
            address: Ipv4Addr::LOCALHOST,
            address6: Ipv6Addr::LOCALHOST,
            class: "store".into(),
        };
        fixed([("old", ().into()), ("node", node.value())])
    }

    #[test]
    fn mistake_is_found_in_a_branch_that_is_not_taken() {
        for (wrong, expected) in [
            ("old | nothing", "no filter `nothing`"),
            ("old is nothing", "no test `nothing`"),
            ("int(old)", "no function `int`"),
            ("old.strip()", "no method `strip`"),
            ("odl", "no variable `odl`"),
            ("node.adress", "no `adress`"),
            ("old +", "syntax error"),
        ] {
            let template = format!("{{% if old %}}{{{{ {wrong} }}}}{{% endif %}}");
            let expression = format!("old and ({wrong})");
            for error in [
                render(&template, &variables()).unwrap_err(),
                check_expression(&expression, &variables()).unwrap_err(),
            ] {
                assert!(error.contains(expected), "{error}");
            }
        }
        for wrong in ["[1] | map('nothing') | list", "'a' | upper(1, 2)"] {
            assert!(check_expression(wrong, &variables()).is_err(), "{wrong}");
        }
    }

    #[test]
    fn names_of_the_template_itself_are_no_mistake() {
        let template = "{% if old %}{% set a = 1 %}{% else %}{% set a = 2 %}{% endif %}\
            {% for n in range(a) %}{{ loop.cycle(n, node.number + 1) }}{% endfor %}";
        assert_eq!(render(template, &variables()).unwrap(), "02");
    }

    #[test]
    fn values_are_written_as_in_json() {
        let template = "{{ old }} {{ old is none }} {{ 1 > 2 }} {{ [old, 'a'] }} {{ node }}";
        let text = render(template, &variables()).unwrap();
        assert_eq!(text, r#"null true false [null,"a"] n1"#);
        assert!(render("{{ [1][5] }}", &variables()).is_err());
    }
}
