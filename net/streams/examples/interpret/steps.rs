//! Builds a topology from its steps. Keys and values are text or null, and functions are chosen by name.

use std::{collections::BTreeMap, time::Duration};

use ottla_streams::{
    Builder, Data, Error, GlobalTable, JoinWindow, Result, Sessions, Stream, Table, TestDriver, Windowed,
    Windows,
};
use serde_json::{Value, json};

type Text = Option<String>;
type Texts<'b> = Stream<'b, Text, Text>;

enum Made<'b> {
    Stream(Texts<'b>),
    Table(Table<'b, Text, Text>),
    Windows(Table<'b, Windowed<Text>, Text>),
    Global(GlobalTable<Text, Text>),
    Nothing,
}

trait Key: Data {
    fn text(&self) -> Text;
}

impl Key for Text {
    fn text(&self) -> Text {
        self.clone()
    }
}

impl Key for Windowed<Text> {
    fn text(&self) -> Text {
        Some(format!("[{}@{}/{}]", shown(Some(&self.key)), self.start, self.end))
    }
}

fn shown(text: Option<&Text>) -> &str {
    text.and_then(Option::as_deref).unwrap_or("null")
}

fn pair(left: Option<&Text>, right: Option<&Text>) -> Text {
    Some(format!("{},{}", shown(left), shown(right)))
}

fn append(all: &mut Text, sign: char, value: &Text) {
    *all = Some(format!("{}{sign}{}", shown(Some(all)), shown(Some(value))));
}

fn appending(sign: char) -> impl Fn(Text, &Text) -> Text {
    move |mut all, value| {
        append(&mut all, sign, value);
        all
    }
}

struct Step<'a>(&'a Value);

impl Step<'_> {
    fn text(&self, field: &str) -> &str {
        self.0[field].as_str().unwrap_or_default()
    }

    fn time(&self, field: &str) -> Option<Duration> {
        self.0[field].as_u64().map(Duration::from_millis)
    }

    fn function(&self, field: &str, default: &str) -> impl Fn(&Text, &Text) -> Text + use<> {
        let named = self.0[field].as_str().unwrap_or(default);
        let (name, argument) = named
            .split_once(':')
            .map_or((named.to_owned(), String::new()), |(name, argument)| (name.into(), argument.into()));
        move |key, value| match name.as_str() {
            "key" => key.clone(),
            "value" => value.clone(),
            "null" => None,
            "const" => Some(argument.clone()),
            "append" => value.as_ref().map(|value| format!("{value}{argument}")),
            "first" => value.as_ref()?.chars().next().map(String::from),
            "without" => value.clone().filter(|value| *value != argument),
            "both" => Some(format!("{}/{}", shown(Some(key)), shown(Some(value)))),
            "starts" => value.as_ref().filter(|value| value.starts_with(&argument)).map(|_| "yes".into()),
            _ => panic!("there is no function {name}"),
        }
    }

    fn stored<'b, K: Key>(&self, table: Table<'b, K, Text>) -> Table<'b, K, Text> {
        match (self.0["store"].as_str(), self.time("versioned_ms")) {
            (Some(name), Some(history)) => table.versioned(name, history),
            (Some(name), None) => table.stored_as(name),
            (None, _) => table,
        }
    }

    fn on_stream<'b>(&self, stream: &Texts<'b>, with: Option<&Made<'b>>) -> Made<'b> {
        let (function, name) = (self.function("function", "value"), self.text("name"));
        Made::Stream(match (self.text("op"), with) {
            ("filter", _) => stream.filter(move |key, value| function(key, value).is_some()),
            ("filter_not", _) => stream.branch(move |key, value| function(key, value).is_some()).1,
            ("map_values", _) => stream.map_values(function),
            ("select_key", _) => stream.key_by(function),
            ("split_values", _) => stream.flat_map_values(|_, value| words(value)),
            ("merge", Some(Made::Stream(other))) => stream.merge(other),
            ("repartition", _) => stream.repartition(name, None),
            ("join", Some(other)) => self.join(stream, other),
            ("to_table", _) => return Made::Table(self.stored(stream.to_table(name))),
            ("to", _) => {
                stream.to(self.text("topic"));
                return Made::Nothing;
            }
            _ if self.0["group_by"].is_string() => {
                return self.aggregate(&stream.key_by(self.function("group_by", "")));
            }
            _ => return self.aggregate(stream),
        })
    }

    fn aggregate<'b>(&self, stream: &Texts<'b>) -> Made<'b> {
        let (name, grace, initial) =
            (self.text("name"), self.time("grace_ms").unwrap_or_default(), Some(String::new()));
        let add = |all: &mut Text, _: &Text, value: &Text| append(all, '+', value);
        macro_rules! configured {
            ($windows:expr) => {{
                let windows = self
                    .time("retention_ms")
                    .into_iter()
                    .fold($windows.grace(grace), |windows, time| windows.retention(time));
                if self.0["final"] == true { windows.final_results() } else { windows }
            }};
        }
        macro_rules! aggregated {
            ($input:expr $(, $merge:expr)?) => {
                match self.text("op") {
                    "count" => $input.count(name).map_values(|_, count| Some(count.to_string())),
                    "reduce" => $input.reduce(name, appending('+')),
                    _ => $input.aggregate(name, initial, add $(, $merge)?),
                }
            };
        }
        let hopping = self.time("window_ms").map(|size| {
            Windows::hopping(size, self.time("advance_ms").unwrap_or(size)).grace(Duration::ZERO)
        });
        match (
            hopping.or(self.time("sliding_ms").map(Windows::sliding)),
            self.time("session_ms").map(Sessions::with_gap),
        ) {
            (Some(windows), _) => Made::Windows(aggregated!(stream.windowed(configured!(windows)))),
            (_, Some(sessions)) => Made::Windows(aggregated!(
                stream.sessions(configured!(sessions)),
                |all, other| append(all, '|', &other)
            )),
            (None, None) => Made::Table(aggregated!(stream)),
        }
    }

    fn join<'b>(&self, stream: &Texts<'b>, other: &Made<'b>) -> Texts<'b> {
        let (name, time) = (self.text("name"), |field| self.time(field).unwrap_or_default());
        let (inner, left) =
            (|a: &Text, b: &Text| pair(Some(a), Some(b)), |a: &Text, b: Option<&Text>| pair(Some(a), b));
        let (window, key_of) = (
            JoinWindow::new(time("before_ms"), time("after_ms")).grace(time("grace_ms")),
            self.function("function", "key"),
        );
        let key_of = move |key: &Text, value: &Text| Some(key_of(key, value));
        match (other, self.text("kind"), self.time("grace_ms")) {
            (Made::Stream(other), "outer", _) => stream.outer_join(other, name, window, pair),
            (Made::Stream(other), "left", _) => stream.left_join(other, name, window, left),
            (Made::Stream(other), ..) => stream.join(other, name, window, inner),
            (Made::Table(table), "left", Some(grace)) => {
                stream.with_grace(grace).left_join_table(table, name, left)
            }
            (Made::Table(table), _, Some(grace)) => stream.with_grace(grace).join_table(table, name, inner),
            (Made::Table(table), "left", None) => stream.left_join_table(table, name, left),
            (Made::Table(table), ..) => stream.join_table(table, name, inner),
            (Made::Global(table), "left", _) => stream.left_join_global(table, key_of, left),
            (Made::Global(table), ..) => stream.join_global(table, key_of, inner),
            (Made::Windows(_) | Made::Nothing, ..) => panic!("a stream cannot be joined with that"),
        }
    }

    /// The steps that plain and windowed tables share.
    fn on_rows<'b, K: Key>(
        &self,
        table: &Table<'b, K, Text>,
        made: fn(Table<'b, K, Text>) -> Made<'b>,
    ) -> Made<'b> {
        let function = self.function("function", "value");
        made(match self.text("op") {
            "filter" => self.stored(table.filter(move |key, value| function(&key.text(), value).is_some())),
            "map_values" => self.stored(table.map_values(move |key, value| function(&key.text(), value))),
            "suppress" => table.suppress_for(self.text("name"), self.time("limit_ms").unwrap_or_default()),
            _ => {
                return Made::Stream(
                    table.to_stream().map(|key, value| (key.text(), value.clone().flatten())),
                );
            }
        })
    }

    fn on_table<'b>(&self, table: &Table<'b, Text, Text>, with: Option<&Made<'b>>) -> Made<'b> {
        let (name, foreign_key, group_of) =
            (self.text("name"), self.function("foreign_key", "null"), self.function("group_by", "first"));
        let (inner, left) =
            (|a: &Text, b: &Text| pair(Some(a), Some(b)), |a: &Text, b: Option<&Text>| pair(Some(a), b));
        let (foreign_key, grouped) = (
            move |value: &Text| Some(foreign_key(&None, value)),
            || table.group_by(move |key, value| (group_of(key, value), value.clone())),
        );
        Made::Table(match (self.text("op"), with) {
            ("join", Some(Made::Table(other))) => {
                self.stored(match (self.0["foreign_key"].is_string(), self.text("kind")) {
                    (true, "left") => table.left_join_by(other, name, foreign_key, left),
                    (true, _) => table.join_by(other, name, foreign_key, inner),
                    (false, "outer") => table.outer_join(other, pair),
                    (false, "left") => table.left_join(other, left),
                    (false, _) => table.join(other, inner),
                })
            }
            ("count", _) => grouped().count(name).map_values(|_, count| Some(count.to_string())),
            ("reduce", _) => grouped().reduce(name, appending('+'), appending('-')),
            ("aggregate", _) => grouped().aggregate(
                name,
                Some(String::new()),
                |all, _, value| append(all, '+', value),
                |all, _, value| append(all, '-', value),
            ),
            ("to_stream", _) => {
                return Made::Stream(table.to_stream().map_values(|_, value| value.clone().flatten()));
            }
            _ => return self.on_rows(table, Made::Table),
        })
    }
}

/// Splits at spaces as Java does, which drops empty words at the end of any text but the empty one.
fn words(value: &Text) -> Vec<Text> {
    let words = value
        .iter()
        .filter(|text| text.is_empty() || !text.trim_end_matches(' ').is_empty())
        .flat_map(|text| text.trim_end_matches(' ').split(' '));
    words.map(|word| Some(word.into())).collect()
}

/// Returns the outputs of a test, each with the position of the record that led to it.
pub(crate) fn run(test: &Value) -> Result<Vec<Value>> {
    let list =
        |field: &str| test[field].as_array().ok_or_else(|| Error::custom(format!("the test has no {field}")));
    let (builder, mut made) = (Builder::new(), BTreeMap::new());
    for step in list("steps")?.iter().map(Step) {
        let (topic, with) = (step.text("topic"), made.get(step.text("with")));
        let result = match (made.get(step.text("from")), step.text("op")) {
            (Some(Made::Stream(stream)), _) => step.on_stream(stream, with),
            (Some(Made::Table(table)), _) => step.on_table(table, with),
            (Some(Made::Windows(table)), "suppress") if step.time("limit_ms").is_none() => {
                Made::Windows(table.suppress_until_closed(step.text("name")))
            }
            (Some(Made::Windows(table)), _) => step.on_rows(table, Made::Windows),
            (_, "stream") => Made::Stream(builder.stream(topic)),
            (_, "table") => Made::Table(step.stored(builder.table(topic))),
            (_, "global_table") => Made::Global(builder.global_table(topic)),
            _ => return Err(Error::custom(format!("the step {} is unknown", step.0))),
        };
        made.insert(step.text("name").to_owned(), result);
    }
    drop(made);
    let (mut driver, mut outputs) = (TestDriver::new(&builder.build()?), Vec::new());
    for (after, record) in list("records")?.iter().enumerate() {
        let text = |field: &str| record[field].as_str().map(String::from);
        match Step(record).time("advance_ms") {
            Some(time) => driver.advance_wall_clock(time)?,
            None => driver.pipe(
                Step(record).text("topic"),
                text("key"),
                text("value"),
                record["ts"].as_i64().unwrap_or(0),
            )?,
        }
        let (mut written, text) = (driver.take_records(), |bytes: Option<Vec<u8>>| {
            bytes.map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
        });
        written.sort_by(|a, b| a.topic.cmp(&b.topic));
        outputs.extend(written.into_iter().map(|out| json!({ "after": after, "topic": out.topic, "key": text(out.key), "value": text(out.value), "ts": out.time })));
    }
    Ok(outputs)
}
