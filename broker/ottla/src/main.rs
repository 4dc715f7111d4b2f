//! The `ottla` binary: arguments, then serve or a command; nothing else.

mod cli;

use std::process::ExitCode;

fn main() -> ExitCode {
    adopt_kerberos_file();
    ottla_net::env::set_object_store_opener(ottla_objects::open);
    cli::main()
}

/// Passes the krb5.conf that Kafka's JVM options name to the Kerberos library, which reads only a variable.
#[allow(unsafe_code)]
fn adopt_kerberos_file() {
    let options = std::env::var(ottla_core::jaas::VARIABLE).unwrap_or_default();
    if let Some(file) =
        options.split_whitespace().rev().find_map(|option| option.strip_prefix("-Djava.security.krb5.conf="))
    {
        // SAFETY: the process has no other thread yet.
        unsafe { std::env::set_var("KRB5_CONFIG", file) };
    }
}
