//! Mutates inputs.

use fastrand::Rng;

/// The size limit for inputs. Larger ones would hardly find more bugs.
const BYTES_MAX: usize = 64 * 1024;

/// Values at the limits of integer fields.
const EDGES: [u64; 12] = [
    0,
    1,
    0x7f,
    0x80,
    0xff,
    0x7fff,
    0xffff,
    0x7fff_ffff,
    0x8000_0000,
    0xffff_ffff,
    0x7fff_ffff_ffff_ffff,
    u64::MAX,
];

/// Applies one to five random changes to `bytes`. `others` are inputs from which it copies pieces.
pub fn mutate(rng: &mut Rng, bytes: &mut Vec<u8>, others: &[Vec<u8>]) {
    for _ in 0..=rng.u8(0..5) {
        once(rng, bytes, others);
    }
    bytes.truncate(BYTES_MAX);
}

fn once(rng: &mut Rng, bytes: &mut Vec<u8>, others: &[Vec<u8>]) {
    if bytes.is_empty() {
        bytes.extend((0..rng.usize(1..64)).map(|_| rng.u8(..)));
        return;
    }
    let at = rng.usize(0..bytes.len());
    match rng.u8(0..10) {
        0..3 => bytes[at] ^= 1 << rng.u8(0..8),
        3 => bytes[at] = rng.u8(..),
        4 => bytes[at] = bytes[at].wrapping_add(if rng.bool() { 1 } else { u8::MAX }),
        5 => overwrite(rng, bytes, at),
        6 => bytes.truncate(at),
        7 => remove(rng, bytes, at),
        8 => repeat(rng, bytes, at),
        _ => splice(rng, bytes, at, others),
    }
}

/// Overwrites one to eight bytes with a value at the limit of an integer type.
fn overwrite(rng: &mut Rng, bytes: &mut [u8], at: usize) {
    let width = [1, 2, 4, 8][rng.usize(0..4)];
    let number = EDGES[rng.usize(0..EDGES.len())].to_be_bytes();
    let room = &mut bytes[at..];
    let width = room.len().min(width);
    room[..width].copy_from_slice(&number[8 - width..]);
}

fn remove(rng: &mut Rng, bytes: &mut Vec<u8>, at: usize) {
    let count = rng.usize(1..=(bytes.len() - at).min(64));
    bytes.drain(at..at + count);
}

/// Repeats a piece once or very often. Codecs and counts often fail on long runs.
fn repeat(rng: &mut Rng, bytes: &mut Vec<u8>, at: usize) {
    let count = rng.usize(1..=(bytes.len() - at).min(64));
    let times = if rng.u8(0..8) == 0 { rng.usize(1..200) } else { 1 };
    let piece = bytes[at..at + count].repeat(times);
    bytes.splice(at..at, piece);
}

/// Replaces the rest with that of another input.
fn splice(rng: &mut Rng, bytes: &mut Vec<u8>, at: usize, others: &[Vec<u8>]) {
    let Some(other) = rng.choice(others).filter(|other| !other.is_empty()) else { return };
    let from = rng.usize(0..other.len());
    bytes.truncate(at);
    bytes.extend_from_slice(&other[from..]);
}
