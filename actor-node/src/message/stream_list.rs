//! The list of streams at the end of a message: their numbers, and then their count.

/// Length of a stream's number where a message refers to it, and of the number of such streams, in bytes.
const NUMBER_LENGTH: usize = 8;

/// Returns `true` if the rest of a message is a list of streams, which follows the last value.
pub(crate) fn is_stream_list(rest: &[u8]) -> bool {
    let Some(count) = rest.last_chunk::<NUMBER_LENGTH>() else { return false };
    let count = u64::from_le_bytes(*count);
    let numbers = (rest.len() / NUMBER_LENGTH) as u64;
    count > 0 && count.checked_add(1) == Some(numbers) && rest.len().is_multiple_of(NUMBER_LENGTH)
}

/// Returns the number of streams in the rest of a message, if that is a list of them.
pub(crate) fn list_length(rest: &[u8]) -> Option<usize> {
    if is_stream_list(rest) { Some(rest.len() / NUMBER_LENGTH - 1) } else { None }
}

/// Returns the number of the stream at this position in the list at the end of a message.
pub(crate) fn in_list(message: &[u8], position: usize) -> Option<u64> {
    let (message, count) = message.split_last_chunk::<NUMBER_LENGTH>()?;
    let count = usize::try_from(u64::from_le_bytes(*count)).ok()?;
    let numbers_to_end = count.checked_sub(position)?;
    let bytes_to_end = numbers_to_end.checked_mul(NUMBER_LENGTH)?;
    let start = message.len().checked_sub(bytes_to_end)?;
    let number = message.get(start..)?.first_chunk::<NUMBER_LENGTH>()?;
    Some(u64::from_le_bytes(*number))
}
