//! The golden files of all packages.

use std::fs;
use std::path::{Path, PathBuf};

fn workspace() -> &'static Path {
    let own = Path::new(env!("CARGO_MANIFEST_DIR"));
    // `tools/support/fuzz/` compiles this file, too.
    let mut folders = own.ancestors();
    folders.find(|it| it.join("protocol").is_dir()).expect("the package lies in the workspace")
}

pub fn folder(path: &str) -> PathBuf {
    workspace().join(path)
}

/// The contents of all files below `path` whose paths end in `end`.
pub fn files(path: &str, end: &str) -> Vec<Vec<u8>> {
    let mut found = Vec::new();
    gather(&folder(path), end, &mut found);
    assert!(!found.is_empty(), "no golden file below {path} ends in {end}");
    found
}

fn gather(folder: &Path, end: &str, found: &mut Vec<Vec<u8>>) {
    let mut paths: Vec<_> =
        fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    // Sort, so that every machine gets the same inputs in the same order.
    paths.sort();
    for path in paths {
        if path.is_dir() {
            gather(&path, end, found);
        } else if path.to_string_lossy().ends_with(end) {
            found.push(fs::read(&path).unwrap());
        }
    }
}

/// The test vectors of the native protocol whose names end in `end`, including the length prefix.
pub fn vectors(end: &str) -> Vec<Vec<u8>> {
    let texts = files("protocol/tests/golden/native", end);
    texts.iter().map(|text| bytes_of(&String::from_utf8_lossy(text))).collect()
}

/// Parses pairs of hexadecimal digits. A `#` starts a comment.
fn bytes_of(text: &str) -> Vec<u8> {
    let codes = text.lines().filter_map(|line| line.split('#').next());
    let pairs = codes.flat_map(str::split_whitespace);
    pairs.map(|pair| u8::from_str_radix(pair, 16).unwrap()).collect()
}
