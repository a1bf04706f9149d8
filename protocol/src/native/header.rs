//! The headers of requests and responses: correlation, timeout, throttling, errors, tagged fields.

use bytes::Bytes;

use super::wire::message;
use super::{ApiError, Wire};
use crate::codec::{DecodeError, Reader, Writer};

/// The first bytes on a native connection, before the first frame: `THLW` and the major version.
///
/// As Kafka's frame length they would announce 1.4 GB, so that one port can serve both protocols.
pub const PREFACE: [u8; 6] = *b"THLW\x00\x01";

message! {
    /// A tagged field. Receivers that do not know its number ignore it.
    pub struct Tag {
        /// The number.
        pub number: u16,
        /// The value.
        pub value: Bytes,
    }
}

/// Tagged fields, with which later releases extend headers without a new version.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tags(Vec<Tag>);

impl Tags {
    /// The minimum size of a field: number and length.
    const TAG_BYTES_MIN: usize = 6;

    /// The value of field `number`.
    pub fn get(&self, number: u16) -> Option<&Bytes> {
        self.0.iter().find(|tag| tag.number == number).map(|tag| &tag.value)
    }

    /// Adds a field.
    pub fn push(&mut self, number: u16, value: Bytes) {
        self.0.push(Tag { number, value });
    }

    fn encode_field(&mut self, number: u16, value: Option<&impl Wire>) {
        if let Some(value) = value {
            let mut writer = Writer::new();
            value.encode(&mut writer);
            self.push(number, writer.into_bytes());
        }
    }

    /// Ignores bytes after the value, so that later releases can extend the field.
    fn decode_field<T: Wire>(
        &self,
        number: u16,
        what: &'static str,
    ) -> Result<Option<T>, DecodeError> {
        self.get(number).map(|value| T::decode(&mut Reader::new(value.clone()), what)).transpose()
    }
}

/// A `u16` count and the fields.
impl Wire for Tags {
    const BYTES_MIN: usize = 2;

    fn encode(&self, writer: &mut Writer) {
        let count = u16::try_from(self.0.len()).expect("headers carry a handful of tagged fields");
        writer.u16(count);
        for tag in &self.0 {
            tag.encode(writer);
        }
    }

    fn decode(reader: &mut Reader, what: &'static str) -> Result<Self, DecodeError> {
        let count = usize::from(reader.u16(what)?);
        let left = reader.remaining();
        if count > left / Self::TAG_BYTES_MIN {
            return Err(DecodeError::Count { what, count, left });
        }
        (0..count).map(|_| Tag::decode(reader, what)).collect::<Result<_, _>>().map(Self)
    }
}

message! {
    /// The header of a request.
    pub struct RequestHeader {
        /// The kind of request; see [`super::Api`].
        pub api: u16,
        /// The version of the body.
        pub version: u16,
        /// Returned in the response; responses may arrive in any order.
        pub correlation: u32,
        /// The client's timeout, in milliseconds from the arrival; 0 for the broker's default.
        pub timeout_ms: u32,
        /// Fields of later releases.
        pub tags: Tags,
    }

    /// The result of a login.
    pub struct LoggedIn {
        /// The user of the connection.
        pub user: String,
        /// The time after which the next request closes the connection, in milliseconds.
        pub lifetime_ms: Option<u64>,
    }
}

/// The header of a response. A response with an error has no body.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResponseHeader {
    /// The correlation id of the request.
    pub correlation: u32,
    /// The time that the client should wait before its next request, in milliseconds; usually 0.
    pub throttle_ms: u32,
    /// Why the request as a whole failed; tagged field 0.
    pub error: Option<ApiError>,
    /// The result of the login that this response completes; tagged field 1.
    pub login: Option<LoggedIn>,
}

impl ResponseHeader {
    /// The tagged field that carries [`Self::error`].
    const ERROR_TAG: u16 = 0;
    /// The tagged field that carries [`Self::login`].
    const LOGIN_TAG: u16 = 1;

    /// The header of a successful response.
    pub const fn ok(correlation: u32) -> Self {
        Self { correlation, throttle_ms: 0, error: None, login: None }
    }

    /// The header of a response that consists of an error.
    pub const fn failed(correlation: u32, error: ApiError) -> Self {
        Self { correlation, throttle_ms: 0, error: Some(error), login: None }
    }

    /// The header of the response that completes a login.
    pub const fn logged_in(correlation: u32, login: LoggedIn) -> Self {
        Self { correlation, throttle_ms: 0, error: None, login: Some(login) }
    }
}

impl Wire for ResponseHeader {
    const BYTES_MIN: usize = 10;

    fn encode(&self, writer: &mut Writer) {
        self.correlation.encode(writer);
        self.throttle_ms.encode(writer);
        let mut tags = Tags::default();
        tags.encode_field(Self::ERROR_TAG, self.error.as_ref());
        tags.encode_field(Self::LOGIN_TAG, self.login.as_ref());
        tags.encode(writer);
    }

    fn decode(reader: &mut Reader, what: &'static str) -> Result<Self, DecodeError> {
        let correlation = u32::decode(reader, what)?;
        let throttle_ms = u32::decode(reader, what)?;
        let tags = Tags::decode(reader, what)?;
        let error = tags.decode_field(Self::ERROR_TAG, what)?;
        let login = tags.decode_field(Self::LOGIN_TAG, what)?;
        Ok(Self { correlation, throttle_ms, error, login })
    }
}
