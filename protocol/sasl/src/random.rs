//! Nonces, salts and passwords from the system's random generator.

/// About 190 bits.
const PASSWORD_CHARS: usize = 32;

/// Unpredictable bytes.
pub fn random_bytes<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).expect("the system has a random generator");
    bytes
}

/// Random letters and digits, which need no quoting in a shell or a configuration file.
pub fn generate_password() -> String {
    // Dropping the other bytes keeps all characters equally likely.
    std::iter::repeat_with(random_bytes::<256>)
        .flatten()
        .filter(u8::is_ascii_alphanumeric)
        .take(PASSWORD_CHARS)
        .map(char::from)
        .collect()
}
