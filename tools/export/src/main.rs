//! The program behind `thalweg export`. Its commands are in the library of this package.

/// Buffers are often freed on another thread than the thread that allocated them.
#[cfg(target_os = "linux")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    // Files and row groups are large, and the allocator would keep their freed memory for a second.
    // Without any delay, page faults would take a third of the time.
    #[cfg(target_os = "linux")]
    mimalloc::option_set(mimalloc::sys::mi_option_purge_delay, 100);
    thalweg_export::run_program()
}
