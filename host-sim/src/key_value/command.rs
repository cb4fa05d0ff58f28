//! The commands that change the map.

/// A command. In the log it is the text that the client typed: words with spaces between them.
/// [`Map::apply`](super::map::Map::apply) lists the responses.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum MapCommand<'t> {
    /// `put KEY VALUE`: sets the value of a key.
    Put { key: &'t str, value: &'t str },
    /// `delete KEY`: removes a key.
    Delete { key: &'t str },
    /// `cas KEY OLD NEW`: sets the value to NEW if it is OLD. `-` as OLD means that there is no
    /// such key.
    Cas { key: &'t str, old: Option<&'t str>, new: &'t str },
    /// `add KEY NUMBER`: adds a number to the value. A missing key counts as 0.
    Add { key: &'t str, number: i64 },
}

/// Size in bytes of the longest key.
pub(crate) const KEY_LIMIT: usize = 64;

/// Size in bytes of the longest value. `cas` has two of them, which must fit into one message.
pub(crate) const VALUE_LIMIT: usize = 512;

impl<'t> MapCommand<'t> {
    /// Parses a command. An error is a message for the user.
    pub(crate) fn parse(text: &'t str) -> Result<Self, String> {
        const KNOWN: &str = "put, get, delete, cas, add, members or status";
        match text.split_whitespace().collect::<Vec<_>>()[..] {
            ["put", key, value] => Ok(Self::Put { key: check_key(key)?, value: check_value(value)? }),
            ["delete", key] => Ok(Self::Delete { key: check_key(key)? }),
            ["cas", key, old, new] => {
                let (key, old, new) = (check_key(key)?, check_value(old)?, check_value(new)?);
                Ok(Self::Cas { key, old: (old != "-").then_some(old), new })
            }
            ["add", key, number] => {
                let number = number.parse().map_err(|_| format!("{number} is not a whole number"))?;
                Ok(Self::Add { key: check_key(key)?, number })
            }
            ["put", ..] => Err("usage: put KEY VALUE, without spaces in KEY and VALUE".into()),
            ["delete", ..] => Err("usage: delete KEY".into()),
            ["cas", ..] => Err("usage: cas KEY OLD NEW, with - as OLD if there is no such key".into()),
            ["add", ..] => Err("usage: add KEY NUMBER".into()),
            [word, ..] => Err(format!("unknown command {}: use {KNOWN}", word.escape_debug())),
            [] => Err("the command is missing".into()),
        }
    }
}

pub(crate) fn check_key(key: &str) -> Result<&str, String> {
    if key.len() <= KEY_LIMIT { Ok(key) } else { Err(format!("the key is longer than {KEY_LIMIT} bytes")) }
}

fn check_value(value: &str) -> Result<&str, String> {
    if value.len() <= VALUE_LIMIT { Ok(value) } else { Err(format!("the value is longer than {VALUE_LIMIT} bytes")) }
}
