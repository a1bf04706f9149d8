//! The program behind `thalweg export`. Its commands are in the library of this package.

/// Buffers are often freed on another thread than the thread that allocated them.
#[cfg(target_os = "linux")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    thalweg_export::run_program()
}
