// A hello-world function. Build it with:
//   rustup target add wasm32-wasip1
//   rustc --target wasm32-wasip1 -O -o hello.wasm hello.rs
use std::env;

fn main() {
    let name = env::var("QUERY_STRING").unwrap_or_default();
    println!("Content-Type: text/plain\n"); // headers, an empty line, then the body
    println!("Hello, {}!", if name.is_empty() { "world" } else { &name });
    eprintln!("greeted somebody"); // stderr goes to the service log
}
