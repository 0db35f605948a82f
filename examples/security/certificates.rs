//! Creates certificates for development: an authority, and a certificate for each node.
//!
//!     cargo run --example certificates --features development-ca -- <directory> <node>...
//!
//! Without arguments, it creates certificates for two nodes in a temporary directory and removes them again.
//! You will see
//!
//!     ca.key
//!     ca.pem
//!     node0.key
//!     node0.pem
//!     node1.key
//!     node1.pem
//!
//! The node `node0` then presents `node0.pem` and trusts all certificates that `ca.pem` has issued:
//!
//!     let identity = Identity::from_pem_files("node0.pem", "node0.key")?;
//!     let tls = Tls::mutual(identity, Trust::from_pem_file("ca.pem")?)?;
//!
//! Run it again with the same directory to issue certificates for more nodes. Keep `ca.key` secret: each node only
//! needs its own two files and `ca.pem`.

use std::{env, error::Error, fs, path::Path};

use distributed_actor::security::{DevelopmentCa, Identity, Tls, Trust};

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    match arguments.split_first() {
        Some((directory, nodes)) => write(Path::new(directory), nodes),
        None => {
            let directory = env::temp_dir().join(format!("certificates-{}", std::process::id()));
            let written = write(&directory, &["node0".into(), "node1".into()]);
            fs::remove_dir_all(&directory)?;
            written
        }
    }
}

fn write(directory: &Path, nodes: &[String]) -> Result<(), Box<dyn Error>> {
    fs::create_dir_all(directory)?;
    let ca = if directory.join("ca.key").exists() { DevelopmentCa::load(directory)? } else { DevelopmentCa::new()? };
    ca.save(directory)?;
    for node in nodes {
        ca.issue(node)?.write_to(directory)?;
        // Load the files as a node would, to check that they work.
        let file = |ending: &str| directory.join(format!("{node}.{ending}"));
        let trust = Trust::from_pem_file(directory.join("ca.pem"))?;
        Tls::mutual(Identity::from_pem_files(file("pem"), file("key"))?, trust)?;
    }
    let mut names: Vec<_> =
        fs::read_dir(directory)?.map(|file| Ok(file?.file_name())).collect::<Result<_, std::io::Error>>()?;
    names.sort();
    for name in names {
        println!("{}", name.to_string_lossy());
    }
    Ok(())
}
