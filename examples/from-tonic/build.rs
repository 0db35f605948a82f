//! Generates prost's structs with serde's traits, and the descriptors that the gateway serves.

use std::{env, error::Error, fs, path::Path};

use prost::Message;

fn main() -> Result<(), Box<dyn Error>> {
    // `protox` does the job of `protoc`, so that you need not install it.
    let descriptors = protox::compile(["catalog.proto"], ["."])?;
    fs::write(Path::new(&env::var("OUT_DIR")?).join("catalog.binpb"), descriptors.encode_to_vec())?;

    tonic_prost_build::configure()
        .build_server(false)
        .type_attribute(".", "#[derive(serde::Serialize, serde::Deserialize)]")
        .message_attribute(".", "#[serde(default)]")
        .compile_well_known_types(true)
        .include_file("messages.rs")
        .compile_fds(descriptors)?;
    Ok(())
}
