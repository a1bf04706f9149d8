//! The tokens of SASL, which a broker reads before it knows the client.

use thalweg_sasl::{BearerLogin, PlainLogin, ScramStart};

use super::Decoder;

pub(super) fn all() -> Vec<Decoder> {
    let seeds = |tokens: &[&str]| tokens.iter().map(|token| token.as_bytes().to_vec()).collect();
    let scram = seeds(&["n,,n=user,r=rOprNGfwEbeRWgbNEkqO", "y,a=a=2C=3Dü,n=a=2C=3Dü,r=1,x=y"]);
    let plain = seeds(&["\0tim\0tanstaaftanstaaf", "tim\0tim\0pä"]);
    let bearer =
        seeds(&["n,,\x01auth=Bearer a.b.c\x01\x01", "n,a=u,\x01x=y\x01auth=bearer a\x01\x01"]);
    vec![
        Decoder::quick("SCRAM token", scram, |_| {}, |token| ScramStart::parse(token).is_ok()),
        Decoder::quick("PLAIN token", plain, |_| {}, |token| PlainLogin::parse(token).is_ok()),
        Decoder::quick(
            "OAUTHBEARER token",
            bearer,
            |_| {},
            |token| BearerLogin::parse(token).is_ok(),
        ),
    ]
}
