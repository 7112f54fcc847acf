//! The `stentor` binary.

fn main() -> std::process::ExitCode {
    stentor::main()
}
