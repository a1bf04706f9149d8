//! The header with which the first token of SCRAM and of OAUTHBEARER begins, and the escaping of
//! names (RFC 5801, section 4).

use crate::error::SaslError;

/// No channel binding, no authorization id.
pub(crate) const PLAIN_HEADER: &str = "n,,";

/// A token, split behind its header.
pub(crate) struct Split<'a> {
    /// With its final comma.
    pub(crate) header: &'a str,
    pub(crate) authorization_id: Option<String>,
    pub(crate) rest: &'a str,
}

pub(crate) fn split(token: &str) -> Result<Split<'_>, SaslError> {
    const MALFORMED: SaslError = SaslError::Malformed("a header such as \"n,,\"");
    let (binding, rest) = token.split_once(',').ok_or(MALFORMED)?;
    let (identity, rest) = rest.split_once(',').ok_or(MALFORMED)?;
    match binding {
        // With `y` the client could bind the channel, but has seen that the broker cannot.
        "n" | "y" => {}
        _ if binding.starts_with("p=") => return Err(SaslError::ChannelBinding),
        _ => return Err(MALFORMED),
    }
    let authorization_id = match identity {
        "" | "a=" => None,
        _ => Some(unescape(identity.strip_prefix("a=").ok_or(MALFORMED)?)?),
    };
    Ok(Split { header: &token[..token.len() - rest.len()], authorization_id, rest })
}

pub(crate) fn escape(name: &str) -> String {
    name.replace('=', "=3D").replace(',', "=2C")
}

pub(crate) fn unescape(escaped: &str) -> Result<String, SaslError> {
    const MALFORMED: SaslError = SaslError::Malformed("a name with \"=\" only in =2C and =3D");
    let mut parts = escaped.split('=');
    let mut name = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (code, rest) = part.split_at_checked(2).ok_or(MALFORMED)?;
        name.push(match code {
            "2C" => ',',
            "3D" => '=',
            _ => return Err(MALFORMED),
        });
        name.push_str(rest);
    }
    Ok(name)
}
