//! Damaged files are refused or read, but never cause a panic. `SEED` repeats one mutation.

use std::ops::Range;

use fastrand::Rng;
use thalweg_tls::{ClientCertificates, ClientVerifier, Identity, KeyFile, Trust, server_config};

use crate::support::{PASSWORD, bytes, file, now, trust};

/// In the binary forms a mutation reaches the structure, and not only the check of base64.
const SAMPLES: [&str; 12] = [
    "ec.der+ec-pkcs8.der",
    "root.der+ec.der",
    "ec-sec1.der",
    "rsa-pkcs1.der",
    "ec-aes256.der",
    "ec-scrypt.der",
    "openssl-plain.p12",
    "chain-der.p7b",
    "after-der.crl",
    "odd-name.pem+ec-no-public.key",
    "ec-traditional-aes128.key",
    "real.jks",
];

fn mutate(content: &mut Vec<u8>, random: &mut Rng) {
    const EDGES: &[u8] = b"\x00\x01\x02\x03\x04\x0c\x14\x1e\x1f\x30\x7f\x80\x81\x84\xa0\xff-:,\n";
    let index = random.usize(..content.len());
    match random.u8(..10) {
        0 => content.truncate(index + 1),
        1 => content.insert(index, random.u8(..)),
        2 => content.extend_from_within(index..),
        3..6 => content[index] = EDGES[random.usize(..EDGES.len())],
        _ => content[index] ^= 1 << random.u8(..8),
    }
}

fn run(seeds: Range<u64>) {
    let chosen = std::env::var("SEED").ok().map(|seed| seed.parse::<u64>().unwrap());
    let certificate = file("ec.der");
    let key = file("ec-pkcs8.der");
    let root = trust("root.der");
    let samples = SAMPLES.map(bytes);
    let mut read = 0;
    let mut refused = 0;
    for seed in chosen.map_or(seeds, |seed| seed..seed + 1) {
        eprintln!("SEED={seed}");
        let mut random = Rng::with_seed(seed);
        let mut content = samples[random.usize(..samples.len())].clone();
        for _ in 0..random.u8(1..4) {
            mutate(&mut content, &mut random);
        }
        let damaged = KeyFile::new("damaged", content);
        let _ = damaged.password();
        let _ = Trust::parse(&damaged, PASSWORD).map(|trust| ClientVerifier::new(&trust, None));
        let _ = ClientVerifier::new(&root, Some(&damaged));
        for (certificates, key) in [(&damaged, &key), (&certificate, &damaged)] {
            let used = Identity::parse(certificates, Some(key), PASSWORD).and_then(|identity| {
                identity.check_dates(now())?;
                server_config(&identity, ClientCertificates::Ignored)
            });
            match used.map_err(|error| error.to_string()) {
                Ok(_) => read += 1,
                Err(message) => {
                    assert!(!message.contains(char::is_control), "{message:?}");
                    refused += 1;
                }
            }
        }
    }
    assert!(chosen.is_some() || read > 0 && refused > 0, "{read} read, {refused} refused");
}

#[test]
fn few_mutations() {
    run(0..500);
}

#[test]
#[ignore = "slow: 30,000 damaged files"]
fn many_mutations() {
    run(500..30_000);
}

#[test]
fn scrypt_without_cost_is_refused() {
    let mut content = bytes("ec-scrypt.der");
    let cost = content.windows(6).position(|n_and_r| n_and_r == [2, 1, 16, 2, 1, 8]).unwrap() + 2;
    content[cost] = 0;
    let key = KeyFile::new("key", content);
    let error = Identity::parse(&file("ec.der"), Some(&key), PASSWORD).unwrap_err();
    assert!(error.to_string().contains("is damaged"), "{error}");
}
