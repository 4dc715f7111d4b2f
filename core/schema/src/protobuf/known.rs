//! The files that a schema may import without a reference. Only their wire layout is given here.

use prost_reflect::{DescriptorPool, FileDescriptor};

use super::{decompile, parse, syntax::File};
use crate::Result;

pub(super) const DESCRIPTOR: &str = "google/protobuf/descriptor.proto";

/// A file of `google/protobuf`.
pub(super) fn standard(path: &str) -> Option<FileDescriptor> {
    DescriptorPool::global().get_file_by_name(path).filter(|_| path.starts_with("google/protobuf/"))
}

pub(super) fn file(path: &str) -> Option<Result<File>> {
    if let Some(standard) = standard(path) {
        return Some(decompile::file(&standard.encode_to_vec(), standard.parent_pool()));
    }
    let (body, package) = (body(path.strip_suffix(".proto")?)?, path.rsplit_once('/')?.0.replace('/', "."));
    Some(parse::file(&format!("syntax = 'proto3'; package {package}; {body}")))
}

/// A message whose fields are numbered from 1.
fn message(name: &str, fields: &str) -> String {
    let fields: String =
        fields.split(';').zip(1..).map(|(field, number)| format!("{field} = {number};")).collect();
    format!("message {name} {{ {fields} }}")
}

/// An enum whose values are numbered from 0.
fn enumeration(name: &str, values: &str) -> String {
    let values: String =
        values.split(' ').zip(0..).map(|(value, number)| format!("{value} = {number};")).collect();
    format!("enum {name} {{ {values} }}")
}

fn body(name: &str) -> Option<String> {
    let import = |name| format!("import 'google/protobuf/{name}.proto';");
    Some(match name {
        "confluent/meta" => {
            let targets = [
                ("File", "file"),
                ("Message", "message"),
                ("Field", "field"),
                ("Enum", "enum"),
                ("EnumValue", "enum_value"),
            ];
            import("descriptor")
                + &message(
                    "Meta",
                    "string doc; map<string, string> params; repeated string tags; repeated Rule rules",
                )
                + &message("Rule", "string name; string doc; string expr; string sql")
                + &targets
                    .map(|(of, name)| {
                        format!("extend google.protobuf.{of}Options {{ Meta {name}_meta = 1088; }}")
                    })
                    .concat()
        }
        "confluent/type/decimal" => message("Decimal", "bytes value; uint32 precision; int32 scale"),
        // The path in older releases of the Python client.
        "confluent/types/decimal" => "import public 'confluent/type/decimal.proto';".into(),
        "confluent/type/variant" => message("Variant", "bytes metadata; bytes value"),
        "google/type/calendar_period" => enumeration(
            "CalendarPeriod",
            "CALENDAR_PERIOD_UNSPECIFIED DAY WEEK FORTNIGHT MONTH QUARTER HALF YEAR",
        ),
        "google/type/color" => {
            import("wrappers")
                + &message("Color", "float red; float green; float blue; google.protobuf.FloatValue alpha")
        }
        "google/type/date" => message("Date", "int32 year; int32 month; int32 day"),
        "google/type/datetime" => {
            import("duration")
                + "message DateTime { int32 year = 1; int32 month = 2; int32 day = 3; int32 hours = 4; \
                   int32 minutes = 5; int32 seconds = 6; int32 nanos = 7; \
                   oneof time_offset { google.protobuf.Duration utc_offset = 8; TimeZone time_zone = 9; } }"
                + &message("TimeZone", "string id; string version")
        }
        "google/type/dayofweek" => enumeration(
            "DayOfWeek",
            "DAY_OF_WEEK_UNSPECIFIED MONDAY TUESDAY WEDNESDAY THURSDAY FRIDAY SATURDAY SUNDAY",
        ),
        "google/type/decimal" => message("Decimal", "string value"),
        "google/type/expr" => {
            message("Expr", "string expression; string title; string description; string location")
        }
        "google/type/fraction" => message("Fraction", "int64 numerator; int64 denominator"),
        "google/type/interval" => {
            import("timestamp")
                + &message(
                    "Interval",
                    "google.protobuf.Timestamp start_time; google.protobuf.Timestamp end_time",
                )
        }
        "google/type/latlng" => message("LatLng", "double latitude; double longitude"),
        "google/type/money" => message("Money", "string currency_code; int64 units; int32 nanos"),
        "google/type/month" => enumeration(
            "Month",
            "MONTH_UNSPECIFIED JANUARY FEBRUARY MARCH APRIL MAY JUNE JULY AUGUST SEPTEMBER \
             OCTOBER NOVEMBER DECEMBER",
        ),
        "google/type/phone_number" => format!(
            "message PhoneNumber {{ {} string extension = 3; \
             oneof kind {{ string e164_number = 1; ShortCode short_code = 2; }} }}",
            message("ShortCode", "string region_code; string number")
        ),
        "google/type/postal_address" => message(
            "PostalAddress",
            "int32 revision; string region_code; string language_code; string postal_code; \
             string sorting_code; string administrative_area; string locality; string sublocality; \
             repeated string address_lines; repeated string recipients; string organization",
        ),
        "google/type/quaternion" => message("Quaternion", "double x; double y; double z; double w"),
        "google/type/timeofday" => {
            message("TimeOfDay", "int32 hours; int32 minutes; int32 seconds; int32 nanos")
        }
        _ => return None,
    })
}
