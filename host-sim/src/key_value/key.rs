//! The cluster's secret key, in a file that is copied to all its machines.
//!
//! The file contains 32 bytes: 16 of the secret, then 16 from which the id of the cluster is
//! derived. They can also be written as hex or base64.
//!
//! During a rotation of the key in `FILE`, nodes also accept the one in `FILE.new` or `FILE.old`.
//! The files alone determine which step a node is in, so it can restart at any time.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};

use base64::alphabet::STANDARD;
use base64::engine::Engine;
use base64::engine::general_purpose::{GeneralPurpose, NO_PAD};
use quoring::ClusterId;

/// Size in bytes of the largest key file.
const FILE_LIMIT: usize = 1024;

/// The content of a key file: the secret, and the name of the cluster.
type KeyBytes = [[u8; 16]; 2];

/// What the nodes of a cluster have in common, and no other cluster has.
pub(crate) struct ClusterKey {
    /// The id of the cluster. It stays the same across key rotations.
    pub(crate) cluster: ClusterId,
    pub(crate) secret: [u8; 16],
    /// The file and the secret of the new or the old key, during a key rotation.
    pub(crate) other: Option<(PathBuf, [u8; 16])>,
    /// Why a file with a new or an old key cannot be used.
    pub(crate) unused: Vec<String>,
}

impl ClusterKey {
    /// Reads the file, and the new or old key beside it.
    pub(crate) fn read(path: &Path) -> Result<Self, String> {
        let [secret, name] = read_file(path)?;
        let mut key = Self { cluster: ClusterId::derive(&name), secret, other: None, unused: Vec::new() };
        for other in ["new", "old"].map(|end| path.with_added_extension(end)).into_iter().filter(|path| is_there(path))
        {
            let shown = other.display();
            match (read_file(&other), &key.other) {
                (Ok([secret, other_name]), None) if other_name == name => key.other = Some((other, secret)),
                (Err(reason), _) => key.unused.push(reason),
                (Ok(_), None) => key.unused.push(format!("{shown} is the key of another cluster: use --new-key")),
                (Ok(_), Some(_)) => {
                    key.unused.push(format!("{shown} is beside a new key: finish step 2, or delete it"))
                }
            }
        }
        Ok(key)
    }

    /// Creates the file for a new cluster, with random bytes.
    pub(crate) fn create(path: &Path) -> Result<(), String> {
        if create_file(path, [random()?, random()?], None)? {
            say!(
                "created {} for a new cluster: nodes on other machines need a copy before their first start. To \
                 join an existing cluster instead, stop this node, and replace the file by the key of that cluster",
                path.display()
            );
        }
        Ok(())
    }

    /// Creates `FILE.new` with another secret for the same cluster, and returns the next steps.
    pub(crate) fn create_next(path: &Path) -> Result<String, String> {
        let [_, name] = read_file(path)?;
        let [new, old] = ["new", "old"].map(|end| path.with_added_extension(end));
        if old.exists() || !create_file(&new, [random()?, name], Some(path))? {
            let found = if old.exists() { old } else { new };
            return Err(format!("{} exists: finish that replacement of the key first", found.display()));
        }
        let (path, new, old) = (path.display(), new.display(), old.display());
        Ok(format!(
            "created {new}\n\
             Finish each step on all machines before the next one. After each step, give each node the command\n\
             `keys`, and go on only if that succeeds. The user of the node must be able to read each copy.\n\
             1. Copy {new} to all machines, beside the key.\n\
             2. Copy {path} to {old} unless that exists, then rename {new} to {path}.\n\
             3. Give clients the new result of the command `token`. Then delete {old}."
        ))
    }
}

/// Returns whether there is a file or a link with this name, or whether that cannot be determined.
fn is_there(path: &Path) -> bool {
    !fs::symlink_metadata(path).is_err_and(|error| error.kind() == io::ErrorKind::NotFound)
}

fn read_file(path: &Path) -> Result<KeyBytes, String> {
    const WAY_OUT: &str = "copy the key file of another node of the cluster again";
    let (name, mut bytes) = (path.display(), Vec::new());
    if path.is_dir() {
        return Err(format!("{name} is a folder, not a key: the key file itself must have this path"));
    }
    let read = File::open(path).and_then(|file| file.take(FILE_LIMIT as u64 + 1).read_to_end(&mut bytes));
    read.map_err(|why| format!("cannot read the key {name}: {why}; check the path, its owner and its permissions"))?;
    let reason = match (decode(&bytes), bytes.len()) {
        (_, 0) => "it is empty".into(),
        (_, size) if size > FILE_LIMIT => format!("it has more than {FILE_LIMIT} bytes"),
        (Some([secret, _]), _) if secret == [secret[0]; 16] => "its secret is blank".into(),
        (Some(key), _) => return Ok(key),
        (None, size) => format!("it has {size} bytes"),
    };
    Err(format!("{name} is no key: {reason}; a key has 32 random bytes, as they are or as hex or base64: {WAY_OUT}"))
}

/// Returns the key in the content of a file. An editor may have added a line break.
fn decode(content: &[u8]) -> Option<KeyBytes> {
    // The last digit of base64 has two unused bits.
    const BASE64: GeneralPurpose = GeneralPurpose::new(&STANDARD, NO_PAD.with_decode_allow_trailing_bits(true));
    let bytes = match content.split_at_checked(32)? {
        (bytes, rest) if rest.trim_ascii().is_empty() => bytes.to_vec(),
        _ => {
            let mut text = crate::dump::decode_text(content);
            text.retain(|c| !c.is_whitespace() && !['\u{feff}', '\0', ':', '='].contains(&c));
            match text.len() {
                43 => BASE64.decode(text.replace('-', "+").replace('_', "/")).ok()?,
                _ => hex::decode(text.to_lowercase().trim_start_matches("0x")).ok()?,
            }
        }
    };
    let (&[secret, name], []) = bytes.as_chunks() else { return None };
    Some([secret, name])
}

fn random() -> Result<[u8; 16], String> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(|error| format!("cannot get random bytes for a key: {error}"))?;
    Ok(bytes)
}

/// Creates the file as a whole, for the readers of the file `model` if there is one. Returns
/// `false` if it exists: another node may have been faster.
fn create_file(path: &Path, key: KeyBytes, model: Option<&Path>) -> Result<bool, String> {
    let failed = |error| format!("cannot create the key {}: {error}; use a writable folder", path.display());
    path.parent().map_or(Ok(()), fs::create_dir_all).map_err(failed)?;
    let draft = path.with_added_extension(std::process::id().to_string());
    let mut options = OpenOptions::new();
    options.write(true).create_new(true);
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600); // for this user only
    let mut file = options.open(&draft).map_err(failed)?;
    if let Some(Err(error)) = model.map(|model| copy_access(model, &file)) {
        say!("warning: only this user can read {} ({error}): give it the owner of the key", path.display());
    }
    let written = file.write_all(key.as_flattened()).and_then(|()| file.sync_all());
    let linked = written.and_then(|()| fs::hard_link(&draft, path));
    drop(file);
    fs::remove_file(&draft).map_err(failed)?;
    match linked {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(false),
        Err(error) => Err(failed(error)),
    }
}

/// Gives a file the owner and the group of `model`, so that a node can read what root has made.
#[cfg(unix)]
fn copy_access(model: &Path, file: &File) -> io::Result<()> {
    use std::os::unix::fs::{MetadataExt, PermissionsExt, fchown};
    let model = fs::metadata(model)?;
    fchown(file, Some(model.uid()), Some(model.gid()))?;
    file.set_permissions(fs::Permissions::from_mode(model.mode() & 0o640))
}

#[cfg(not(unix))]
const fn copy_access(_: &Path, _: &File) -> io::Result<()> {
    Ok(())
}
