//! How the flight recorder stores the scheduler's inputs.

use sansio::edge::{self, Input, Level, Output};
use sansio::wire::{Malformed, Reader, Writer};
use sansio::{Core, Elided, Record, RecordError, Recorded, Secrets};

use crate::{
    Blocks, Calculation, CalculationResult, InputToSave, JobResult, LastInput, SchedulerJob,
    Schedulerd, Series,
};

/// A recorded field that is longer than this indicates a damaged recording.
const MAX_FIELD_BYTES: usize = 1 << 30;

/// The first byte of a compression's result. A calculation's result starts with a flag, 0 or 1.
const COMPRESSED: u8 = 2;

/// Log levels in the order of their codes in a recording.
const LEVELS: [Level; 7] = [
    Level::Error,
    Level::Warning,
    Level::Notice,
    Level::Info,
    Level::Debug,
    Level::Trace,
    Level::Critical,
];

impl Recorded for Schedulerd {
    fn redact(input: &<Self as Core>::Input, _: &mut Secrets) -> Record {
        edge::record(input, write_result)
    }

    fn restore(
        kind: &str,
        body: &[u8],
        elided: Option<Elided>,
    ) -> Result<Input<JobResult>, RecordError> {
        if elided.is_some() {
            return Err(RecordError::Elided);
        }
        edge::restore(kind, body, |bytes| Ok(read_result(bytes)?))
    }

    /// A calculation's request is left out, because it is a recorded input and too large to format
    /// on the event loop. Recordings store a hash of this text, so it must not change.
    fn summarize(&self, output: &Self::Output) -> Option<String> {
        let Output::Job { id, job } = output else { return None };
        let job = match job {
            SchedulerJob::Calculate(job) => job,
            SchedulerJob::Compress(job) => return Some(format!("{:?}", (id, job.date))),
        };
        let Calculation {
            transition,
            now,
            utc_offset_s,
            next_numbers,
            last_input,
            warned_once,
            ..
        } = job;
        let last_input = last_input.as_ref().map(|last| (&last.digest, &last.path));
        Some(format!(
            "{:?}",
            (id, transition, now, utc_offset_s, next_numbers, last_input, warned_once)
        ))
    }
}

fn write_result(result: &JobResult) -> Vec<u8> {
    match result {
        JobResult::Calculated(outcome) => write_outcome(outcome),
        JobResult::Compressed(bytes, _) => [&[COMPRESSED], &bytes[..]].concat(),
    }
}

fn read_result(bytes: &[u8]) -> Result<JobResult, Malformed> {
    match bytes {
        [COMPRESSED, content @ ..] => {
            Ok(JobResult::Compressed(content.to_vec(), Blocks::default()))
        }
        _ => read_outcome(bytes).map(JobResult::Calculated),
    }
}

/// Shares a byte with `has_run`. Recordings of releases without an event journal never set it.
const HAS_EVENT: u8 = 2;

fn write_outcome(outcome: &CalculationResult) -> Vec<u8> {
    let mut w = Writer::new();
    let blob = |w: &mut Writer, bytes: Option<&[u8]>| match bytes {
        Some(bytes) => {
            w.u8(1).blob(bytes);
        }
        None => {
            w.u8(0);
        }
    };
    blob(&mut w, outcome.reply.as_deref());
    let has_event = if outcome.event.is_some() { HAS_EVENT } else { 0 };
    w.u8(u8::from(outcome.has_run) | has_event).u32(outcome.warned_once);
    blob(&mut w, outcome.last_input.as_ref().map(|last| last.digest.as_bytes()));
    let file = outcome.last_input.as_ref().and_then(|last| last.path.as_deref());
    blob(&mut w, file.map(str::as_bytes));
    match &outcome.to_save {
        Some(InputToSave { series, max_files, content }) => {
            // A compressed input is never empty, so an empty blob can encode `None`.
            w.u8(*series as u8 + 1).i32(*max_files).blob(content.as_deref().unwrap_or_default())
        }
        None => w.u8(0),
    };
    w.u32(u32::try_from(outcome.log.len()).unwrap_or(u32::MAX));
    for (level, text) in &outcome.log {
        let code = (0..).zip(LEVELS).find(|(_, known)| known == level);
        w.u8(code.map_or(0, |(code, _)| code)).text(text);
    }
    if let Some(event) = &outcome.event {
        w.text(event);
    }
    w.finish()
}

fn read_outcome(bytes: &[u8]) -> Result<CalculationResult, Malformed> {
    let mut r = Reader::new(bytes);
    let reply = optional_bytes(&mut r)?;
    let (flags, warned_once) = (r.u8("a flag")?, r.u32("the set of logged warnings")?);
    let (digest, file) = (optional_text(&mut r)?, optional_text(&mut r)?);
    let to_save = match r.u8("a series")? {
        0 => None,
        number => {
            let series = Series::ALL.get(usize::from(number) - 1).copied();
            let series = series.ok_or_else(|| r.refuse("a series"))?;
            let (max_files, bytes) = (r.i32("a limit")?, r.blob(MAX_FIELD_BYTES, "an input")?);
            let content = (!bytes.is_empty()).then(|| bytes.to_vec());
            Some(InputToSave { series, max_files, content })
        }
    };
    let count = r.u32("a count")?;
    let mut log = Vec::new();
    for _ in 0..count {
        let level = LEVELS.get(usize::from(r.u8("a level")?)).copied();
        let level = level.ok_or_else(|| r.refuse("a level"))?;
        log.push((level, r.text(MAX_FIELD_BYTES, "a line")?.to_owned()));
    }
    let event =
        (flags & HAS_EVENT != 0).then(|| r.text(MAX_FIELD_BYTES, "an event")).transpose()?;
    let event = event.map(str::to_owned);
    r.end()?;
    let has_run = flags & !HAS_EVENT != 0;
    let last_input = digest.map(|digest| LastInput { digest, path: file });
    Ok(CalculationResult { reply, has_run, last_input, to_save, warned_once, log, event })
}

fn optional_bytes(r: &mut Reader<'_>) -> Result<Option<Vec<u8>>, Malformed> {
    match r.u8("a flag")? {
        0 => Ok(None),
        _ => Ok(Some(r.blob(MAX_FIELD_BYTES, "bytes")?.to_vec())),
    }
}

fn optional_text(r: &mut Reader<'_>) -> Result<Option<String>, Malformed> {
    match r.u8("a flag")? {
        0 => Ok(None),
        _ => Ok(Some(r.text(MAX_FIELD_BYTES, "a text")?.to_owned())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_results_for_a_large_input_are_restored() {
        let input = InputToSave { series: Series::Input, max_files: 4, content: None };
        let outcome = CalculationResult { to_save: Some(input), ..CalculationResult::default() };
        for result in
            [JobResult::Calculated(outcome), JobResult::Compressed(vec![0, 1], Blocks::default())]
        {
            assert_eq!(read_result(&write_result(&result)), Ok(result));
        }
    }

    #[test]
    fn outcomes_come_back_as_they_were() {
        let outcome = CalculationResult {
            reply: Some(b"<a/>".to_vec()),
            event: Some("{}".into()),
            has_run: true,
            last_input: Some(LastInput { digest: "d".into(), path: Some("/f".into()) }),
            to_save: Some(InputToSave {
                series: Series::Warning,
                max_files: -1,
                content: Some(vec![1, 2]),
            }),
            warned_once: 5,
            log: vec![(Level::Info, "line".into())],
        };
        assert_eq!(read_outcome(&write_outcome(&outcome)), Ok(outcome.clone()));
        let none = CalculationResult::default();
        assert_eq!(read_outcome(&write_outcome(&none)), Ok(none));
        let bytes = write_outcome(&outcome);
        for end in 0..bytes.len() {
            assert!(read_outcome(&bytes[..end]).is_err());
        }
    }
}
