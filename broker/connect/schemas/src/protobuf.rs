//! Translates between Connect's schemas and Protobuf's. Logical types become plain ones, and a decimal a string.
//! A field's option records its logical type.

use ottla_connect::{
    Error, Result,
    data::{Field, Kind, Schema},
};
use prost_reflect::{FieldDescriptor, MessageDescriptor};

use crate::{
    DEPTH_MAX, TYPES_MAX, json_text,
    names::{identifier, require_text_keys},
    numbers::{MEANING, Numbers},
    times::{NANOSECONDS, ZONED_TIMESTAMP},
};

pub(crate) fn write(schema: &Schema, earlier: &Numbers, records_meanings: bool) -> Result<String> {
    if !matches!(schema.kind, Kind::Struct(_)) {
        return Err(Error::record("Protobuf needs a struct: wrap the value with HoistField"));
    }
    let mut path: Vec<_> =
        schema.name.as_deref().unwrap_or("ConnectDefault1").split('.').map(identifier).collect();
    let name = path.pop().unwrap_or_default();
    let package = if path.is_empty() { String::new() } else { format!("package {};\n", path.join(".")) };
    let body = message(&name, schema, earlier, records_meanings)?;
    let import = if body.contains(MEANING) { "import \"confluent/meta.proto\";\n" } else { "" };
    Ok(format!("syntax = \"proto3\";\n{package}{import}\n{body}"))
}

/// The logical type of a field's values, with its scale. A plain integer has one too, because a field without any may be a time
/// in a schema that does not record meanings.
fn meaning(schema: &Schema) -> Option<String> {
    match (&schema.kind, &schema.name) {
        (Kind::Array(values) | Kind::Map(_, values), _) => meaning(values),
        (Kind::Struct(_), _) => None,
        (_, Some(name)) => {
            let name = name.split('.').map(identifier).collect::<Vec<_>>().join(".");
            let scale = schema.scale().map(|scale| format!("(scale={scale})")).unwrap_or_default();
            Some(format!("{name}{scale}"))
        }
        (Kind::Int8 | Kind::Int16 | Kind::Int32 | Kind::Int64, None) => Some("integer".into()),
        _ => None,
    }
}

/// Each struct inside is a nested message, named after its field.
fn message(name: &str, schema: &Schema, earlier: &Numbers, records_meanings: bool) -> Result<String> {
    let (mut body, mut nested) = (String::new(), String::new());
    let (numbers, reserved) =
        earlier.assign(schema.fields().iter().map(|field| (&*field.name, meaning(&field.schema))));
    body.extend(reserved.iter().map(|number| format!("  reserved {number};\n")));
    for (field, number) in schema.fields().iter().zip(numbers) {
        let mut single = |schema: &Schema| {
            Ok::<String, Error>(match &schema.kind {
                Kind::Boolean => "bool".into(),
                Kind::Int8 | Kind::Int16 => "int32".into(),
                Kind::Bytes if schema.scale().is_some() => "string".into(),
                Kind::Array(_) | Kind::Map(..) => {
                    return Err(Error::record(format_args!(
                        "Protobuf cannot nest the arrays or maps of the field '{}'",
                        field.name
                    )));
                }
                Kind::Struct(_) => {
                    let name = format!("Of_{}", field.name);
                    nested += &message(&name, schema, earlier.nested(&name), records_meanings)?;
                    name
                }
                kind => kind.name().into(),
            })
        };
        let kind = match &field.schema.kind {
            Kind::Array(of) => format!("repeated {}", single(of)?),
            Kind::Map(keys, values) => {
                format!("map<string, {}>", require_text_keys(keys).and_then(|()| single(values))?)
            }
            _ => format!(
                "{}{}",
                if field.schema.is_optional { "optional " } else { "" },
                single(&field.schema)?
            ),
        };
        let option = match meaning(&field.schema) {
            Some(value) if records_meanings => {
                format!(
                    " [(confluent.field_meta) = {{ params: [{{ key: '{MEANING}', value: '{value}' }}] }}]"
                )
            }
            _ => String::new(),
        };
        body += &format!("  {kind} {} = {number}{option};\n", field.name);
    }
    Ok(format!("message {name} {{\n{body}{nested}}}\n"))
}

pub(crate) fn read(message: &MessageDescriptor) -> Schema {
    Reader::default().message(message)
}

#[derive(Default)]
struct Reader {
    path: Vec<String>,
    count: usize,
}

impl Reader {
    fn message(&mut self, message: &MessageDescriptor) -> Schema {
        let name = message.full_name();
        match name.strip_prefix("google.protobuf.").zip(message.get_field(1)) {
            Some(("Timestamp", _)) => {
                return Schema::logical(Kind::String, ZONED_TIMESTAMP).with_parameter(NANOSECONDS, true);
            }
            Some(("Duration" | "FieldMask", _)) => return Schema::new(Kind::String),
            Some((wrapper, value)) if wrapper.ends_with("Value") && value.name() == "value" => {
                return self.single(&value);
            }
            Some(_) => return json_text(),
            None if self.path.iter().any(|outer| outer == name)
                || DEPTH_MAX < self.path.len()
                || TYPES_MAX < self.count =>
            {
                return json_text();
            }
            None => self.path.push(name.into()),
        }
        let fields = message.fields().map(|field| Field::new(field.name(), self.field(&field))).collect();
        self.path.pop();
        Schema::new(Kind::Struct(fields)).named(name)
    }

    fn field(&mut self, field: &FieldDescriptor) -> Schema {
        self.count += 1;
        match field.kind().as_message().filter(|_| field.is_map()) {
            Some(entry) => Schema::new(Kind::Map(
                self.single(&entry.map_entry_key_field()).into(),
                self.single(&entry.map_entry_value_field()).into(),
            )),
            None if field.is_list() => Schema::new(Kind::Array(self.single(field).into())),
            None if ottla_schema::has_presence(field) => self.single(field).optional(),
            None => self.single(field),
        }
    }

    fn single(&mut self, field: &FieldDescriptor) -> Schema {
        use prost_reflect::Kind as Proto;
        Schema::new(match field.kind() {
            Proto::Message(message) => return self.message(&message),
            Proto::Uint64 | Proto::Fixed64 => return Schema::decimal(0),
            Proto::Bool => Kind::Boolean,
            Proto::Int32 | Proto::Sint32 | Proto::Sfixed32 => Kind::Int32,
            Proto::Int64 | Proto::Sint64 | Proto::Sfixed64 | Proto::Uint32 | Proto::Fixed32 => Kind::Int64,
            Proto::Float => Kind::Float32,
            Proto::Double => Kind::Float64,
            Proto::String | Proto::Enum(_) => Kind::String,
            Proto::Bytes => Kind::Bytes,
        })
    }
}
