//! Validation of a document's structure: attributes, the order and number of children, and ids.
//!
//! A schema is a table with one line per group of elements, `names < base: rules`. An element has
//! the rules of its base first, and may appear wherever its base may. A name that starts with `-`
//! is abstract. Like a JVM broker, validation stops at the first error.
//!
//! | rule | meaning |
//! |---|---|
//! | `@name`, `@name!` | an optional or a required attribute |
//! | `@name=type` | its type: `ID`, `IDREF`, `QName`, `boolean`, `integer`, `double`, `A,B_C` |
//! | `child`, `child?`, `child*`, `child+` | the next child, and how often it occurs |
//! | `#text`, `#IDREF` | the element may contain text, or contains a reference |
//! | `#foreign` | its children are extensions in other namespaces |
//! | `#open` | its attributes and content are not checked |

use std::collections::{HashMap, HashSet};

use roxmltree::{Document, Node};

use crate::error::XmlError;

/// The elements of a language.
#[derive(Debug)]
pub struct Schema {
    types: HashMap<&'static str, Type>,
    /// The start of all its namespaces, without the scheme.
    namespace: &'static str,
}

#[derive(Clone, Debug, Default)]
struct Type {
    is_abstract: bool,
    /// Its own name and those of its bases.
    names: Vec<&'static str>,
    attributes: Vec<Attribute>,
    children: Vec<Child>,
    flags: Vec<&'static str>,
}

#[derive(Clone, Debug)]
struct Attribute {
    name: &'static str,
    is_required: bool,
    kind: &'static str,
}

#[derive(Clone, Debug)]
struct Child {
    name: &'static str,
    is_required: bool,
    repeats: bool,
}

/// The position of an error in bytes, and its message.
type Violation = (usize, String);

/// The ids of a document and the references to them.
#[derive(Default)]
struct Ids<'a> {
    defined: HashSet<&'a str>,
    used: Vec<(usize, &'a str)>,
}

impl Type {
    fn add(&mut self, rule: &'static str) {
        if let Some(attribute) = rule.strip_prefix('@') {
            let (name, kind) = attribute.split_once('=').unwrap_or((attribute, ""));
            let is_required = name.ends_with('!');
            self.attributes.push(Attribute { name: name.trim_end_matches('!'), is_required, kind });
        } else if rule.starts_with('#') {
            self.flags.push(rule);
        } else {
            self.children.push(Child {
                name: rule.trim_end_matches(['?', '*', '+']),
                is_required: !rule.ends_with(['?', '*']),
                repeats: rule.ends_with(['*', '+']),
            });
        }
    }

    fn has(&self, flag: &str) -> bool {
        self.flags.contains(&flag)
    }
}

impl Schema {
    /// Reads a table. Lines that start with a space continue the previous one.
    ///
    /// # Panics
    /// If a line has no colon, or its base is not defined above it.
    pub fn new(namespace: &'static str, table: &'static str) -> Schema {
        let mut types: HashMap<&str, Type> = HashMap::new();
        let mut lines = table.lines().filter(|line| !line.is_empty()).peekable();
        while let Some(line) = lines.next() {
            let (head, rules) = line.split_once(':').expect("every line has a colon");
            let (names, mut shared) = match head.split_once(" < ") {
                Some((names, base)) => (names, types[base].clone()),
                None => (head, Type::default()),
            };
            let more = std::iter::from_fn(|| lines.next_if(|line| line.starts_with(' ')));
            let rules = std::iter::once(rules).chain(more).flat_map(str::split_whitespace);
            rules.for_each(|rule| shared.add(rule));
            for name in names.split_whitespace() {
                let mut own = Type { is_abstract: name.starts_with('-'), ..shared.clone() };
                let name = name.trim_start_matches('-');
                own.names.push(name);
                types.insert(name, own);
            }
        }
        Schema { types, namespace }
    }

    /// Validates a document. The caller checks which element is its root.
    ///
    /// # Errors
    /// The first violation, in the words of the JVM's parser.
    pub fn validate(&self, document: &Document<'_>) -> Result<(), XmlError> {
        self.first_violation(document.root_element())
            .map_err(|(at, message)| XmlError { line: document.text_pos_at(at).row, message })
    }

    fn first_violation(&self, root: Node<'_, '_>) -> Result<(), Violation> {
        let mut pending = vec![root];
        let mut ids = Ids::default();
        while let Some(node) = pending.pop() {
            let Some(own) = self.type_of(node).filter(|own| !own.has("#open")) else { continue };
            attributes(node, own, &mut ids).map_err(|message| (node.range().start, message))?;
            text(node, own, &mut ids)?;
            self.children(node, own)?;
            pending.extend(node.children().rev().filter(Node::is_element));
        }
        match ids.used.iter().find(|(_, id)| !ids.defined.contains(id)) {
            Some((at, id)) => {
                Err((*at, format!("cvc-id.1: There is no ID/IDREF binding for IDREF '{id}'.")))
            }
            None => Ok(()),
        }
    }

    fn owns(&self, node: Node<'_, '_>) -> bool {
        let namespace = node.tag_name().namespace().and_then(|it| it.split_once("://"));
        namespace.is_some_and(|(_, rest)| rest.starts_with(self.namespace))
    }

    fn type_of(&self, node: Node<'_, '_>) -> Option<&Type> {
        self.types.get(node.tag_name().name()).filter(|it| !it.is_abstract && self.owns(node))
    }

    fn children(&self, node: Node<'_, '_>, own: &Type) -> Result<(), Violation> {
        let mut children = node.children().filter(Node::is_element).peekable();
        for expected in &own.children {
            let fits = |child: &Node<'_, '_>| {
                self.type_of(*child).is_some_and(|it| it.names.contains(&expected.name))
            };
            let most = if expected.repeats { usize::MAX } else { 1 };
            let count = std::iter::from_fn(|| children.next_if(fits)).take(most).count();
            if count == 0 && expected.is_required {
                return Err(children.next().map_or_else(|| incomplete(node, expected), misplaced));
            }
        }
        let is_extension = |child: &Node<'_, '_>| {
            let namespace = child.tag_name().namespace();
            own.has("#foreign") && namespace.is_some() && namespace != node.tag_name().namespace()
        };
        children.find(|child| !is_extension(child)).map(misplaced).map_or(Ok(()), Err)
    }
}

fn misplaced(child: Node<'_, '_>) -> Violation {
    let namespace = child.tag_name().namespace().unwrap_or("");
    let name = child.tag_name().name();
    let message = format!(
        "cvc-complex-type.2.4.a: Invalid content was found starting with element \
         '{{\"{namespace}\":{name}}}'."
    );
    (child.range().start, message)
}

fn incomplete(node: Node<'_, '_>, expected: &Child) -> Violation {
    let message = format!(
        "cvc-complex-type.2.4.b: The content of element '{}' is not complete. '{}' is expected.",
        tag(node),
        expected.name
    );
    (node.range().end, message)
}

fn attributes<'a>(node: Node<'a, '_>, own: &Type, ids: &mut Ids<'a>) -> Result<(), String> {
    for attribute in node.attributes().filter(|attribute| attribute.namespace().is_none()) {
        let name = attribute.name();
        let value = attribute.value();
        let Some(Attribute { kind, .. }) = own.attributes.iter().find(|it| it.name == name) else {
            return Err(format!(
                "cvc-complex-type.3.2.2: Attribute '{name}' is not allowed to appear in element \
                 '{}'.",
                tag(node)
            ));
        };
        if !has_type(value.trim(), kind) {
            let kind = if kind.starts_with("ID") { "NCName" } else { kind };
            let kind = kind.replace('_', " ");
            return Err(format!(
                "cvc-datatype-valid.1.2.1: '{value}' is not a valid value for '{kind}'."
            ));
        }
        match *kind {
            "ID" if !ids.defined.insert(value.trim()) => {
                return Err(format!(
                    "cvc-id.2: There are multiple occurrences of ID value '{value}'."
                ));
            }
            "IDREF" => ids.used.push((node.range().start, value.trim())),
            _ => {}
        }
    }
    let is_given = |name| node.attributes().any(|it| it.namespace().is_none() && it.name() == name);
    match own.attributes.iter().find(|it| it.is_required && !is_given(it.name)) {
        Some(Attribute { name, .. }) => Err(format!(
            "cvc-complex-type.4: Attribute '{name}' must appear on element '{}'.",
            tag(node)
        )),
        None => Ok(()),
    }
}

fn has_type(value: &str, kind: &str) -> bool {
    match kind {
        "" => true,
        "ID" | "IDREF" => is_name(value),
        "QName" => value.splitn(2, ':').all(is_name),
        "boolean" => matches!(value, "true" | "false" | "1" | "0"),
        "integer" => value.parse::<i128>().is_ok(),
        "double" => value.parse::<f64>().is_ok(),
        choices => choices.split(',').any(|choice| choice.replace('_', " ") == value),
    }
}

fn is_name(text: &str) -> bool {
    let mut letters = text.chars();
    letters.next().is_some_and(|first| first.is_alphabetic() || first == '_')
        && letters.all(|c| c.is_alphanumeric() || matches!(c, '_' | '-' | '.' | '\u{b7}'))
}

fn text<'a>(node: Node<'a, '_>, own: &Type, ids: &mut Ids<'a>) -> Result<(), Violation> {
    let mut parts = node.children().filter(Node::is_text).filter_map(|child| child.text());
    let text = parts.find(|part| !part.trim().is_empty());
    if own.has("#IDREF") {
        ids.used.push((node.range().start, text.unwrap_or("").trim()));
    } else if text.is_some() && !own.has("#text") {
        let message = format!(
            "cvc-complex-type.2.3: Element '{}' cannot have character [children], because the \
             type's content type is element-only.",
            tag(node)
        );
        return Err((node.range().end, message));
    }
    Ok(())
}

/// The name with the prefix that the document uses.
fn tag(node: Node<'_, '_>) -> String {
    let name = node.tag_name().name();
    let prefix = node.tag_name().namespace().and_then(|namespace| node.lookup_prefix(namespace));
    match prefix.filter(|prefix| !prefix.is_empty()) {
        Some(prefix) => format!("{prefix}:{name}"),
        None => name.to_owned(),
    }
}
