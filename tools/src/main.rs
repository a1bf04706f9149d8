//! The program `thalweg`. Its commands are in the library of this package.

fn main() -> std::process::ExitCode {
    thalweg::run()
}
