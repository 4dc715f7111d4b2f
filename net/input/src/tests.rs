//! Every way to save a file gives the records of the clean one, or an error that says what to do.

use std::io::Write;

use proptest::{collection::vec, option, prelude::*};

use super::*;

#[derive(Default)]
struct Collected {
    /// `key=value` of each record.
    records: Vec<String>,
    exported: Vec<u8>,
    notes: String,
}

impl Sink for Collected {
    fn record(&mut self, record: Record<'_>) -> Result<(), Error> {
        let text = |bytes: Option<&[u8]>| String::from_utf8_lossy(bytes.unwrap_or(b"-")).into_owned();
        self.records.push(format!("{}={}", text(record.key), text(record.value)));
        Ok(export::write(&mut self.exported, &record, None, 0)?)
    }

    fn note(&mut self, note: String) {
        self.notes += &note;
    }
}

/// Gives one byte at a time, as a slow pipe may.
struct Trickle<'a>(&'a [u8]);

impl Read for Trickle<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        Read::take(&mut self.0, 1).read(buffer)
    }
}

fn load(input: impl AsRef<[u8]>, name: &str, options: &Options) -> Result<Collected, Error> {
    let (mut at_once, mut slowly) = (Collected::default(), Collected::default());
    read(&mut input.as_ref(), name, options, &mut at_once)?;
    read(&mut Trickle(input.as_ref()), name, options, &mut slowly).unwrap();
    assert_eq!(at_once.records, slowly.records);
    Ok(at_once)
}

fn keyed(field: &str) -> Options {
    Options { key_field: Some(field.into()), ..Options::default() }
}

fn saved_forms(text: &str) -> Vec<Vec<u8>> {
    let all = |reader: &mut dyn Read| {
        let mut bytes = Vec::new();
        reader.read_to_end(&mut bytes).unwrap();
        bytes
    };
    let lz4 = |part: &[u8]| {
        let mut encoder = lz4_flex::frame::FrameEncoder::new(Vec::new());
        encoder.write_all(part).unwrap();
        encoder.finish().unwrap()
    };
    let (marked, bytes) = (format!("\u{feff}{text}"), text.as_bytes());
    vec![
        text.into(),
        text.trim_end().into(),
        text.replace('\n', "\r\n").into(),
        text.replace('\n', "\r").into(),
        format!("\n{text}\n \n").into(),
        marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        marked.into(),
        all(&mut flate2::read::GzEncoder::new(bytes, Default::default())),
        all(&mut liblzma::read::XzEncoder::new(bytes, 1)),
        all(&mut bzip2::read::BzEncoder::new(bytes, Default::default())),
        zstd::encode_all(bytes, 1).unwrap(),
        bytes.chunks(9).flat_map(lz4).collect(),
    ]
}

#[test]
fn a_table_gives_the_same_records_however_it_is_saved() {
    for text in [
        "city,note\n\"Zürich, ZH\",\"two\nlines\"\nBern,1\n",
        "city;note\nZürich, ZH;\"two\nlines\"\nBern;1\n",
        "sep=|\ncity|note\nZürich, ZH|\"two\nlines\"\nBern|1\n",
        "\"City\"\t\"note\"\n\"Zürich, ZH\"\t\"two\nlines\"\n\"Bern\"\t\"1\"\n",
        "Cities,,\n,,\ncity,note,\n\"Zürich, ZH\",\"two\nlines\",\n,,\nBern,1,\n",
    ] {
        for (form, input) in saved_forms(text).iter().enumerate() {
            let records = load(input, "", &keyed("city")).unwrap().records;
            assert_eq!(
                records,
                ["Zürich, ZH=\"Zürich, ZH\",\"two\nlines\"", "Bern=Bern,1"],
                "{text:?}, form {form}"
            );
            assert_eq!(
                load(input, "a.csv", &Options::default()).unwrap().records.len(),
                2,
                "{text:?}, form {form}"
            );
        }
    }
}

#[test]
fn lines_and_json_give_the_same_records_however_they_are_saved() {
    let lines = [r#"{"a":{"id":12345678901234567890123}}"#, r#"{"a":{"id":"\u00e9"}}"#];
    for input in saved_forms(&(lines.join("\n") + "\n")) {
        let wanted = [format!("12345678901234567890123={}", lines[0]), format!("é={}", lines[1])];
        assert_eq!(load(&input, "", &keyed("a.id")).unwrap().records, wanted);
        assert_eq!(
            load(&input, "", &Options::default()).unwrap().records,
            lines.map(|line| format!("-={line}"))
        );
    }
}

#[test]
fn a_column_number_is_not_searched_for_in_the_rows() {
    let found = load("id, name\n2, \"Doe, Jo\" \n3, Al\n", "", &keyed("2")).unwrap();
    assert_eq!(found.records, ["Doe, Jo=2,\"Doe, Jo\"", "Al=3,Al"]);
    assert!(found.notes.contains("--no-header"));
}

#[test]
fn rows_become_json_with_the_types_that_are_named() {
    let options =
        Options { to_json: true, number_fields: vec!["n".into()], null: Some("NA".into()), ..keyed("zip") };
    let records = load("zip,n\n007,1.50\n8000,NA\n", "", &options).unwrap().records;
    assert_eq!(records, [r#"007={"zip":"007","n":1.50}"#, r#"8000={"zip":"8000","n":null}"#]);
}

#[test]
fn ambiguous_or_broken_input_names_its_remedy() {
    let split = |at: &str| Options { key_separator: Some(at.into()), ..Options::default() };
    for (input, options, wanted) in [
        (&b"a,b;c\nd,e;f\n"[..], Options::default(), "--delimiter"),
        (b"1,2\n3,4\n", Options::default(), "--no-header"),
        (b"a,b\n1,\"open\n2,x\n", keyed("a"), "line 2: a quote is not closed"),
        (b"a,b\n1,\"open\n2,\"x\"\n", keyed("a"), "line 2: text follows"),
        (b"a,b\r1,2\r3\r", keyed("a"), "line 3: line 1 has 2 fields"),
        (b"a,b\n1,Z\xfcrich\n", keyed("a"), "--encoding"),
        (b"a,b\n1,2\n", keyed("c"), "the header has 'a', 'b'"),
        (b"\"Doe, J\",1\n", split(","), "--key-field"),
        (b"1,\"two\nlines, here\"\n", split(","), "--key-field"),
        (b"a\tb\n1\t\"Hi\" she said\n", keyed("a"), "text follows"),
        (b"name\nDoe, Jo\nRoe, Al\nPoe, Ed\n", Options::default(), "--skip-lines"),
        (b"PK\x03\x04", Options::default(), "ZIP"),
        (b"\x1f\x8b\x08\0\0\0\0\0\0\x03\x4b", Options::default(), "cannot read"),
    ] {
        let why = load(input, "a.csv", &options).err().expect(wanted).0;
        assert!(why.contains(wanted), "{why}");
    }
    assert!(load("{\"id\":1}", "", &split("id")).unwrap().notes.contains("--key-field id"));
    let endless = read(&mut io::repeat(0), "", &Options::default(), &mut Collected::default());
    assert!(endless.unwrap_err().0.contains("limit of 67108864 bytes"));
}

#[test]
fn utf_16_without_a_mark_is_not_guessed() {
    let input = "a\0b\0c\0";
    let why = load(input, "", &Options::default()).err().unwrap().0;
    assert!(why.contains("UTF-16 without a byte-order mark"), "{why}");
    let named = Options { encoding: Some("utf-16le".into()), ..Options::default() };
    assert_eq!(load(input, "", &named).unwrap().records, ["-=abc"]);
    let split = Options { delimiter: Some(vec![0]), ..Options::default() };
    assert_eq!(load(input, "", &split).unwrap().records, ["-=a", "-=b", "-=c"]);
}

#[test]
fn raw_bytes_stay_as_they_are() {
    let options = Options { format: Some(Format::Raw), delimiter: Some("--".into()), ..Options::default() };
    assert_eq!(load("\u{feff}a\r\n----b-", "", &options).unwrap().records, ["-=\u{feff}a\r\n", "-=", "-=b-"]);
}

fn bytes() -> impl Strategy<Value = Vec<u8>> {
    vec(any::<u8>(), 0..4)
}

proptest! {
    #[test]
    fn an_export_loads_unchanged(key in option::of(bytes()), value in option::of(bytes()), headers in vec((bytes(), option::of(bytes())), 0..3), ms: i64) {
        let headers: Vec<Header<'_>> = headers.iter().map(|(name, value)| (&name[..], value.as_deref())).collect();
        let (key, value) = (key.as_deref(), value.as_deref());
        let record = Record { line: 1, key, value, timestamp: Some(ms), partition: Some(3), headers: &headers };
        let mut line = Vec::new();
        export::write(&mut line, &record, None, 0).unwrap();
        prop_assert_eq!(load(&line, "", &Options::default()).unwrap().exported, line);
    }

    #[test]
    fn a_table_from_a_csv_writer_keeps_its_fields(rows in vec(("[a-c][a\",;\n\t ]{0,5}", "[a\",;\n|]{0,5}"), 1..8), at in 0..4usize) {
        let mut writer = csv::WriterBuilder::new().delimiter(b",;\t|"[at]).from_writer(Vec::new());
        writer.write_record(["k", "v"]).unwrap();
        rows.iter().for_each(|(k, v)| writer.write_record([k, v]).unwrap());
        let found = load(writer.into_inner().unwrap(), "", &Options { to_json: true, ..keyed("k") }).unwrap();
        let wanted: Vec<String> = rows.iter().map(|(k, v)| format!("{k}={}", serde_json::json!({ "k": k, "v": v }))).collect();
        prop_assert_eq!(found.records, wanted);
    }
}
