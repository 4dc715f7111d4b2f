//! The shortcut for the rows of a table, against the general way.

use ottla_schema::{
    SchemaType::{Avro, Json, Protobuf},
    json::{self, Object},
};
use rand_chacha::{
    ChaCha8Rng,
    rand_core::{Rng, SeedableRng},
};

use super::schema;
use crate::{RowSerializer, Serializer, parse_json};

const AVRO: &str = r#"{"type":"record","name":"R","fields":[{"name":"n","type":"long","default":3},
    {"name":"s","type":"string","default":"x"},{"name":"f","aliases":["d"],"type":["null","double"]}]}"#;
const PROTOBUF: &str = "syntax='proto3'; message R { string s = 1; optional int64 n = 2; double d = 3; }";
const JSON: &str = r#"{"properties":{"s":{"type":"string","maxLength":4},"n":{"type":"integer","maximum":50},
    "d":{"type":["number","boolean","array","null"]}}}"#;
const USUAL: [&str; 6] = [r#""""#, "null", r#""0""#, r#""7""#, r#""-12""#, r#""41""#];
const ODD: [&str; 18] = [
    r#""007""#,
    r#""-0""#,
    r#""-""#,
    r#""99""#,
    r#""0.50""#,
    r#""-.5""#,
    r#""5.""#,
    r#"" 5 ""#,
    r#""1e999""#,
    r#""123456789012345678901234""#,
    r#""TRUE""#,
    r#""null""#,
    r#""[1]""#,
    r#""é""#,
    r#""a\"\u001f""#,
    "\"\t\"",
    "5",
    r#""1","more":"2""#,
];

fn members(text: &str) -> Option<Object> {
    match parse_json(text.as_bytes()) {
        Ok(json::Json::Object(members)) => Some(*members),
        _ => None,
    }
}

#[test]
fn rows_have_the_bytes_of_the_general_way() {
    let mut random = ChaCha8Rng::seed_from_u64(1);
    for (kind, text, drops_unknown) in
        [(Avro, AVRO, true), (Protobuf, PROTOBUF, true), (Json, JSON, true), (Json, JSON, false)]
    {
        let serializer = Serializer::new(1, &schema(kind, text)).unwrap();
        let first = members(r#"{"s":"","u\"":"","n":"","d":""}"#).unwrap();
        let mut rows = RowSerializer::new(&serializer, &first, drops_unknown);
        let mut taken = 0;
        for _ in 0..2_000 {
            let [s, u, n, d] = [(); 4].map(|()| {
                let choices: &[&str] = if random.next_u32() < u32::MAX / 4 { &ODD } else { &USUAL };
                choices[random.next_u32() as usize % choices.len()]
            });
            let row = format!(r#"{{"s":{s},"u\"":{u},"n":{n},"d":{d}}}"#);
            let Some(bytes) = rows.serialize(row.as_bytes()) else { continue };
            let mut general = members(&row).unwrap();
            general.retain(|name, _| !drops_unknown || serializer.has_field(name));
            assert_eq!(serializer.serialize_exact_row(general), Ok(bytes), "{kind}: {row}");
            taken += 1;
        }
        assert!(taken > 600, "{kind}: {taken} rows took the shortcut");
    }
}

#[test]
fn the_cells_of_a_row_share_the_limit_of_a_value() {
    let text = r#"{"properties":{"a":{"type":"array"},"b":{"type":"array"}}}"#;
    let serializer = Serializer::new(1, &schema(Json, text)).unwrap();
    let cell = format!("[{}0]", "[],".repeat(300_000));
    let row: Object = ["a", "b"].into_iter().map(|name| (name.to_owned(), cell.as_str().into())).collect();
    let error = serializer.serialize_exact_row(row).unwrap_err().to_string();
    assert!(error.contains("the limit is 4194304"), "{error}");
}
