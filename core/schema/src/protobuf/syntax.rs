//! The syntax tree of a `.proto` file, without comments.

use std::sync::Arc;

#[derive(Clone, Default)]
pub(super) struct File {
    pub(super) syntax: Option<String>,
    /// Whether each is public, and its path.
    pub(super) imports: Vec<(bool, String)>,
    /// The top level, as a message without fields whose name is the package.
    pub(super) top: Message,
    pub(super) services: Vec<Service>,
}

#[derive(Clone, Default)]
pub(super) struct Message {
    pub(super) name: String,
    pub(super) reserved: Vec<Vec<Reserved>>,
    pub(super) options: Options,
    pub(super) fields: Vec<Field>,
    pub(super) oneofs: Vec<Oneof>,
    pub(super) extensions: Vec<(Vec<Reserved>, Options)>,
    pub(super) extends: Vec<(TypeName, Vec<Field>)>,
    pub(super) messages: Vec<Message>,
    pub(super) enums: Vec<Enum>,
}

#[derive(Clone, Default)]
pub(super) struct Field {
    /// `optional`, `required`, `repeated`, or empty.
    pub(super) label: &'static str,
    /// The type of the keys, if this is a map.
    pub(super) key: Option<TypeName>,
    pub(super) of: TypeName,
    pub(super) name: String,
    pub(super) number: i32,
    pub(super) options: Options,
    pub(super) group: Option<Box<Message>>,
}

#[derive(Clone, Default)]
pub(super) struct Oneof {
    pub(super) name: String,
    pub(super) options: Options,
    pub(super) fields: Vec<Field>,
}

#[derive(Clone, Default)]
pub(super) struct Enum {
    pub(super) name: String,
    pub(super) reserved: Vec<Vec<Reserved>>,
    pub(super) options: Options,
    pub(super) values: Vec<(String, i32, Options)>,
}

#[derive(Clone, Default)]
pub(super) struct Service {
    pub(super) name: String,
    pub(super) options: Options,
    pub(super) methods: Vec<Method>,
}

#[derive(Clone)]
pub(super) struct Method {
    pub(super) name: String,
    /// The request and the response, each with whether it is a stream.
    pub(super) messages: [(bool, TypeName); 2],
    pub(super) options: Options,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Reserved {
    /// Both ends are included. `i32::MAX` stands for `max`.
    Range(i32, i32),
    Name(String),
}

pub(super) type Options = Vec<(String, Value)>;

#[derive(Clone, PartialEq)]
pub(super) enum Value {
    /// A number, a boolean or an enum value, as it was written.
    Word(String),
    Text(Vec<u8>),
    List(Vec<Value>),
    Message(Options),
}

#[derive(Clone, Default)]
pub(super) struct TypeName {
    pub(super) written: String,
    pub(super) target: Target,
}

/// What a type's name stands for. Full names begin with a dot.
#[derive(Clone, Default, PartialEq)]
pub(super) enum Target {
    #[default]
    Unknown,
    /// Has the first of the scalar types that share its encoding.
    Scalar(&'static str),
    Enum(Arc<str>),
    Message(Arc<str>),
}

impl From<&str> for TypeName {
    fn from(written: &str) -> TypeName {
        const SCALARS: [&[&str]; 7] = [
            &["int32", "int64", "uint32", "uint64", "bool"],
            &["sint32", "sint64"],
            &["fixed32", "sfixed32"],
            &["fixed64", "sfixed64"],
            &["string", "bytes"],
            &["float"],
            &["double"],
        ];
        let target = SCALARS
            .iter()
            .find(|alike| alike.contains(&written))
            .map_or(Target::Unknown, |alike| Target::Scalar(alike[0]));
        TypeName { written: written.into(), target }
    }
}

impl Message {
    /// Each field, with the name of its oneof.
    pub(super) fn all_fields(&self) -> impl Iterator<Item = (Option<&str>, &Field)> {
        let inside =
            self.oneofs.iter().flat_map(|oneof| oneof.fields.iter().map(|field| (Some(&*oneof.name), field)));
        self.fields.iter().map(|field| (None, field)).chain(inside)
    }

    /// The fields, and the extensions of other messages that are declared here.
    pub(super) fn declared(&mut self) -> impl Iterator<Item = &mut Field> {
        let inside = self.oneofs.iter_mut().flat_map(|oneof| &mut oneof.fields);
        self.fields.iter_mut().chain(inside).chain(self.extends.iter_mut().flat_map(|(_, fields)| fields))
    }

    pub(super) fn is_map_entry(&self) -> bool {
        self.options.iter().any(|(name, value)| name == "map_entry" && *value != Value::Word("false".into()))
    }

    /// The key and the value, if this is the entry of a map written out as a message.
    pub(super) fn map_entry(&self) -> Option<(&TypeName, &TypeName)> {
        let [key, value] = &self.fields[..] else { return None };
        let is_plain =
            |field: &Field| field.label != "repeated" && field.key.is_none() && field.group.is_none();
        let is_key = matches!(key.of.target, Target::Scalar(_))
            && !["float", "double", "bytes"].contains(&&*key.of.written);
        let is_entry = self.options.len() <= 2 && self.is_map_entry() && (key.number, value.number) == (1, 2);
        (is_entry && is_key && is_plain(key) && is_plain(value)).then_some((&key.of, &value.of))
    }

    pub(super) fn full_name(&self, scope: &str) -> String {
        if self.name.is_empty() { scope.into() } else { format!("{scope}.{}", self.name) }
    }

    /// Visits this message and all inside it, with their full names.
    pub(super) fn walk<'a>(&'a self, scope: &str, visit: &mut impl FnMut(&str, &'a Message)) {
        let name = self.full_name(scope);
        visit(&name, self);
        let fields = self
            .all_fields()
            .map(|(_, field)| field)
            .chain(self.extends.iter().flat_map(|(_, fields)| fields));
        fields
            .filter_map(|field| field.group.as_deref())
            .chain(&self.messages)
            .for_each(|inner| inner.walk(&name, visit));
    }

    pub(super) fn walk_mut(&mut self, scope: &str, visit: &mut impl FnMut(&str, &mut Message)) {
        let name = self.full_name(scope);
        visit(&name, self);
        self.declared()
            .filter_map(|field| field.group.as_deref_mut())
            .for_each(|inner| inner.walk_mut(&name, visit));
        self.messages.iter_mut().for_each(|inner| inner.walk_mut(&name, visit));
    }
}

impl File {
    /// Visits each use of a type, with the scope in which it is looked up.
    pub(super) fn each_type(&mut self, mut visit: impl FnMut(&str, &mut TypeName)) {
        self.top.walk_mut("", &mut |scope, message| {
            message.declared().for_each(|field| visit(scope, &mut field.of));
            message.extends.iter_mut().for_each(|(extended, _)| visit(scope, extended));
        });
        let (package, methods) =
            (self.top.full_name(""), self.services.iter_mut().flat_map(|service| &mut service.methods));
        methods.flat_map(|method| &mut method.messages).for_each(|(_, name)| visit(&package, name));
    }

    pub(super) fn each_options(&mut self, mut visit: impl FnMut(&mut Options)) {
        self.top.walk_mut("", &mut |_, message| {
            visit(&mut message.options);
            message.declared().for_each(|field| visit(&mut field.options));
            message.oneofs.iter_mut().for_each(|oneof| visit(&mut oneof.options));
            message.extensions.iter_mut().for_each(|(_, options)| visit(options));
            for enumeration in &mut message.enums {
                visit(&mut enumeration.options);
                enumeration.values.iter_mut().for_each(|(.., options)| visit(options));
            }
        });
        for service in &mut self.services {
            visit(&mut service.options);
            service.methods.iter_mut().for_each(|method| visit(&mut method.options));
        }
    }
}
