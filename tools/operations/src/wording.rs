//! The parts of messages that name options of the command line, and their forms for the HTTP API and the console.
//!
//! Parsers and operations return plain text, so a phrase is replaced in the finished message. Only whole phrases are replaced,
//! because a name in a message may look like an option. Hints that name a whole command stay: they can be run as they are.

pub(crate) const UNREACHABLE: &str =
    "is a broker running there? `thalweg serve` starts one; --broker HOST:PORT names another";
pub(crate) const FROM_BEGINNING: &str =
    "`--from beginning` reads from the first record that is still there";
pub(crate) const FROM_OFFSET: &str = "read them with --from OFFSET";
pub(crate) const NEGATIVE_START: &str = "an offset is not negative; --last ";
pub(crate) const RESET_TO_ENDS: &str = "use --to-earliest or --to-latest for the ends";
pub(crate) const RESET_TOPIC: &str = "say with --topic where its offsets shall be set";
pub(crate) const FIELDS_NEED_VALUES: &str = "--key, --key-separator, --key-field and --timestamp-field are for lines that hold values: leave out --format";

const HTTP_FORMS: [(&str, &str); 7] = [
    (UNREACHABLE, "is a broker running there?"),
    (FROM_BEGINNING, "`from=beginning` reads from the first record that is still there"),
    (FROM_OFFSET, "read them with from=OFFSET"),
    (NEGATIVE_START, "an offset is not negative; last="),
    (RESET_TO_ENDS, "use to_earliest or to_latest for the ends"),
    (RESET_TOPIC, "name the topic in which its offsets shall be set"),
    (
        FIELDS_NEED_VALUES,
        "key, key_separator, key_field and timestamp_field are for lines that hold values: leave out format",
    ),
];

/// The message with the parameters of a query instead of options.
pub fn for_http(message: String) -> String {
    HTTP_FORMS.iter().fold(message, |message, (phrase, form)| message.replace(phrase, form))
}
