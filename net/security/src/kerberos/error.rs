//! The reasons for which Kerberos fails.

use std::fmt;

/// The library's code of error 0 in RFC 4120, section 7.5.9. Its own errors follow those of the RFC.
const FIRST_CODE: i32 = -1_765_328_384;
const UNREACHABLE: &str = "no KDC can be reached: check the network, and the realm's entry in krb5.conf";

pub(super) const SLOW: &str = "the KDC has not responded yet: check each kdc of the realm in krb5.conf";

/// A failed step of an authentication.
#[derive(Debug)]
pub struct Error {
    reason: &'static str,
    /// This may name files and principals.
    detail: String,
}

impl Error {
    pub(super) fn new(reason: &'static str) -> Error {
        Error::with_detail(reason, String::new())
    }

    pub(super) fn with_detail(reason: &'static str, detail: String) -> Error {
        Error { reason, detail }
    }

    /// An error with the library's code and message.
    pub(super) fn of_library(code: i32, detail: String) -> Error {
        let reason = match code.wrapping_sub(FIRST_CODE) {
            6 => "the KDC does not know the client's principal",
            7 => {
                "the KDC does not know the broker's principal: check sasl.kerberos.service.name and the host name"
            }
            24 | 31 | 44 | 45 | 181 => {
                "the keytab's key is not the KDC's: export the keytab again, or run kinit if the ticket is older than the key"
            }
            32 => "the ticket has expired: run kinit or use a keytab, and check this host's clock",
            33 | 37 | 148 => {
                "the clocks of the client, the broker and the KDC differ too much: synchronize them"
            }
            34 => "the message is a replay of an earlier login",
            35 => {
                "the ticket is for another principal than the broker's: check sasl.kerberos.service.name and the host name"
            }
            141 | 195 => "there is no ticket: run kinit, or use a keytab",
            154 => "krb5.conf names no KDC for the realm: add it, or set KRB5_CONFIG",
            156 | 220 => UNREACHABLE,
            _ => "Kerberos has failed",
        };
        Error { reason, detail }
    }

    /// The cause and the remedy. An unauthenticated client may learn them.
    pub fn reason(&self) -> &'static str {
        self.reason
    }

    /// Whether another attempt may succeed without any change.
    pub fn is_transient(&self) -> bool {
        [UNREACHABLE, SLOW].contains(&self.reason)
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.detail.as_str() {
            "" => f.write_str(self.reason),
            detail => write!(f, "{} ({detail})", self.reason),
        }
    }
}

impl From<Error> for String {
    fn from(error: Error) -> String {
        error.to_string()
    }
}
