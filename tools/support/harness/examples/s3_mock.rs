//! Runs the S3 mock for scripts: prints its endpoint, and ends with its standard input.

use std::io::{self, Write};

use thalweg_harness::s3::S3Mock;

fn main() -> io::Result<()> {
    let mock = S3Mock::start()?;
    writeln!(io::stdout(), "{}", mock.endpoint())?;
    io::copy(&mut io::stdin(), &mut io::sink()).map(drop)
}
