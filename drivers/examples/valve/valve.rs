//! The replicated state.

use quoring::Duration;
use quoring::state::{
    Application, CommandContext, Response, RestoreError, SaveError, StateReader, StateWriter, Timestamp,
};

/// A valve that closes two seconds after the last command `open`.
#[derive(Clone, Default)]
pub(crate) struct Valve {
    pub(crate) open_until: Option<Timestamp>,
}

impl Application for Valve {
    fn apply_with_context(&mut self, command: &[u8], context: CommandContext) -> Response {
        match (command, context.time()) {
            (b"open", Ok(now)) => {
                self.open_until = Some(now + Duration::from_millis(2000));
                b"open".into()
            }
            (b"open", Err(_)) => b"refused: the time does not run".into(),
            _ => self.apply(command),
        }
    }

    /// All other commands close the valve, and need no time.
    fn apply(&mut self, _: &[u8]) -> Response {
        self.open_until = None;
        b"closed".into()
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.open_until
    }

    fn handle_deadline(&mut self, _: Timestamp) {
        self.open_until = None;
    }

    async fn save(&self, snapshot: &mut impl StateWriter) -> Result<(), SaveError> {
        snapshot.write(&self.open_until.map_or(0, |time| time.0).to_le_bytes()).await
    }

    async fn restore(&mut self, snapshot: &mut impl StateReader) -> Result<(), RestoreError> {
        let mut bytes = [0; 8];
        snapshot.fill(&mut bytes).await?;
        self.open_until = Some(Timestamp(u64::from_le_bytes(bytes))).filter(|time| time.0 > 0);
        Ok(())
    }
}
