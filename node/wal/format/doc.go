// Package format defines the format of a node's write-ahead log (WAL), and interprets its bytes during recovery. It
// does no I/O, so the simulator runs it too. Package wal reads and writes the files.
//
// # Segments and blocks
//
// The log is a series of numbered files called segments. A segment consists of blocks of BlockSize bytes, which are
// written whole. Block 0 is the header. Each append writes one batch, starting at a block boundary. A footer follows
// the last batch. It is written after all batches are durable and the next segment is created, and before that segment
// receives a batch.
//
// Segment files are recycled: a file is renamed, the rename is synced, and the file is overwritten from the start. It
// is never truncated. The space after the end of the log therefore contains zeros or blocks of an older segment.
//
// Every block carries the log's id, its segment's number, its batch's sequence number and size, its index within the
// batch, and a CRC32C. So an old block is never mistaken for a new one, and the log ends where the blocks of the
// current segment end.
//
// # The log and the database
//
// The database stores a Note: the log's id, the last batch it has flushed, the last obsolete segment, and a segment
// that is known to exist. With the Note, recovery can read a segment whose header is corrupt, notice that even the
// newest segment is missing, and detect a log that belongs to another database or to another point in time
// (Recovery.Damage). This relies on the order of writes:
//
//   - A segment's header is written before the file gets its name.
//   - A flushed sequence number is stored in the database before it appears in any segment's header.
//   - A segment's existence is recorded before it receives a batch: in the previous segment's footer or, for the first
//     segment after a start, in the Note.
//
// # Torn or corrupt
//
// Several appends may be in flight, and a crash leaves any of their sectors unwritten. So each block also records how
// many batches before its own were still in flight, which proves that all earlier ones were durable. A block of such a
// batch that is unwritten, or fails its CRC, is corruption. In any other batch, it ends the log: that batch and all
// later ones are a torn tail. For example, if batch 9 was written while 7 and 8 were in flight, the absence of 6 is
// corruption, but without 7 the log ends at 6.
//
// The end depends only on the segment's bytes, which recovery never changes. Every later reader therefore discards the
// same batches, however often recovery is interrupted.
//
// A tail with only unwritten blocks was never acknowledged. A block that fails its CRC is ambiguous: the disk may have
// torn it, or garbled an acknowledged one. Scan reports it as Bad, and unless other evidence shows corruption,
// walcheck.Judge calls the end doubtful.
package format
