//! Ready settings with which a user logs in: for Java, for librdkafka and for this command line.

use std::fmt::Write;
use std::path::{Path, PathBuf};

use thalweg_operations::failure::Failure;
use thalweg_operations::values::shell_word;

use crate::private_file;

/// Stands for a password that is not shown.
const PLACEHOLDER: &str = "PASSWORD";

/// A connection and a login with SCRAM.
#[derive(Clone, Copy)]
pub(crate) struct ClientSettings<'a> {
    pub(crate) brokers: &'a [String],
    pub(crate) tls: bool,
    /// A PEM file. `None` stands for the CAs of the client's system.
    pub(crate) ca_file: Option<&'a Path>,
    pub(crate) user: &'a str,
    /// `None` shows a placeholder.
    pub(crate) password: Option<&'a str>,
    /// A group that the user may read. Java's console consumer would invent a forbidden group.
    pub(crate) group: Option<&'a str>,
}

impl ClientSettings<'_> {
    /// The settings for all three, each below a comment. The lines must not be wrapped.
    pub(crate) fn text(&self) -> String {
        format!("{}\n{}\n{}", self.java(), self.librdkafka(), self.command_line())
    }

    /// Writes a file for Java, a file for librdkafka, and the password. Returns their paths.
    pub(crate) fn write(&self, folder: &Path) -> Result<Vec<PathBuf>, Failure> {
        let settings =
            [("java.properties", self.java()), ("librdkafka.properties", self.librdkafka())];
        let password = self.password.map(|password| ("password", format!("{password}\n")));
        let write = |(suffix, content)| {
            let path = folder.join(format!("{}.{suffix}", file_stem(self.user)));
            private_file::replace(&path, content).map(|()| path)
        };
        settings.into_iter().chain(password).map(write).collect()
    }

    fn java(&self) -> String {
        let quoted = |text: &str| format!("\"{}\"", text.replace('\\', r"\\").replace('"', "\\\""));
        let login = format!(
            "org.apache.kafka.common.security.scram.ScramLoginModule required username={} password={};",
            quoted(self.user),
            quoted(self.password.unwrap_or(PLACEHOLDER))
        );
        let mut settings = self.common();
        settings.push(("sasl.jaas.config", login));
        if let Some(ca_file) = self.ca_file() {
            settings.push(("ssl.truststore.type", "PEM".into()));
            settings.push(("ssl.truststore.location", ca_file));
        }
        settings.extend(self.group.map(|group| ("group.id", group.to_owned())));
        properties(
            "Java; Kafka's tools take these lines with --command-config FILE",
            &settings,
            java_value,
        )
    }

    fn librdkafka(&self) -> String {
        let mut settings = self.common();
        settings.push(("sasl.username", self.user.to_owned()));
        settings.push(("sasl.password", self.password.unwrap_or(PLACEHOLDER).to_owned()));
        settings.extend(self.ca_file().map(|ca_file| ("ssl.ca.location", ca_file)));
        // This format has no escapes, but no value may begin a line of its own.
        let one_line = |value: &str| value.replace(char::is_control, "?");
        properties("librdkafka; kcat takes these lines with -F FILE", &settings, one_line)
    }

    fn command_line(&self) -> String {
        let options = match self.ca_file() {
            Some(ca_file) => format!(" --ca-file {}", shell_word(&ca_file)),
            None if self.tls => " --tls".to_owned(),
            None => String::new(),
        };
        format!(
            "# thalweg; it asks for the password, or takes it with --password-file FILE\n\
             thalweg context add {context} --broker {brokers}{options} --user={user}\n",
            context = shell_word(&file_stem(self.user)),
            brokers = shell_word(&self.brokers.join(",")),
            user = shell_word(self.user)
        )
    }

    fn common(&self) -> Vec<(&'static str, String)> {
        vec![
            ("bootstrap.servers", self.brokers.join(",")),
            ("security.protocol", if self.tls { "SASL_SSL" } else { "SASL_PLAINTEXT" }.into()),
            ("sasl.mechanism", "SCRAM-SHA-512".into()),
        ]
    }

    /// The absolute path, so that the settings work in every folder.
    fn ca_file(&self) -> Option<String> {
        let path = self.ca_file.filter(|_| self.tls)?;
        Some(std::path::absolute(path).unwrap_or_else(|_| path.to_owned()).display().to_string())
    }
}

fn properties(comment: &str, settings: &[(&str, String)], escape: fn(&str) -> String) -> String {
    let mut text = format!("# {comment}\n");
    for (name, value) in settings {
        let _ = writeln!(text, "{name}={}", escape(value));
    }
    text
}

/// Java reads properties as Latin-1, and takes backslashes as escapes.
fn java_value(value: &str) -> String {
    let mut escaped = String::new();
    for unit in value.encode_utf16() {
        match u8::try_from(unit) {
            Ok(b'\\') => escaped.push_str(r"\\"),
            Ok(b' ') if escaped.is_empty() => escaped.push_str(r"\ "),
            Ok(plain @ b' '..=b'~') => escaped.push(char::from(plain)),
            _ => _ = write!(escaped, "\\u{unit:04x}"),
        }
    }
    escaped
}

/// A name as a part of a file name. Different names give different parts, and no part is a path.
pub(crate) fn file_stem(name: &str) -> String {
    let mut stem = String::new();
    for (index, byte) in name.bytes().enumerate() {
        if byte.is_ascii_alphanumeric() || index > 0 && b"._-@".contains(&byte) {
            stem.push(char::from(byte));
        } else {
            let _ = write!(stem, "%{byte:02X}");
        }
    }
    stem
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings<'a>(brokers: &'a [String], user: &'a str) -> ClientSettings<'a> {
        let ca_file = Some(Path::new("/etc/my ca.pem"));
        ClientSettings { brokers, tls: true, ca_file, user, password: None, group: None }
    }

    #[test]
    fn names_and_passwords_stay_text() {
        let brokers = ["a:1".to_owned()];
        let text = ClientSettings {
            password: Some("x\"; y=\\"),
            group: Some(" g\nh=i"),
            ..settings(&brokers, "../Zoë's")
        }
        .text();
        for line in [
            r#"username="../Zo\u00eb's" password="x\\"; y=\\\\";"#,
            r"group.id=\ g\u000ah=i",
            "sasl.password=x\"; y=\\",
            r"add %2E.%2FZo%C3%AB%27s --broker a:1 --ca-file '/etc/my ca.pem' --user='../Zoë'\''s'",
        ] {
            assert!(text.lines().any(|it| it.ends_with(line)), "{line}\n{text}");
        }
    }

    #[test]
    fn settings_without_tls_name_no_ca() {
        let text = ClientSettings { tls: false, ..settings(&[], "billing") }.text();
        assert!(text.contains("SASL_PLAINTEXT") && !text.contains("ca.pem"), "{text}");
    }
}
