// Package wire implements the protocol between Tandem's processes: msgpack frames over TCP. It converts a Message to
// bytes and back, and has no connections, state or goroutines of its own. This comment specifies the protocol in enough
// detail to implement it in another language. docs/internals/wire.md has the part that a simple client needs.
//
// To add a frame kind, add its constant in kind.go, its name in shape.go, its row in layout.go and in the frame
// table below, and a sample in wire_test.go. In layout.go, also list it in hasChecksum if it needs a checksum.
// Adding a kind, or changing the frames of a released version, requires a new version.
//
// # Frame format
//
// A connection carries a stream of msgpack values, two per frame: the body length as a uint32, always in its five-byte
// form, and the body, an array that starts with the kind and the request id. Any msgpack tool can therefore read a
// capture, and every frame starts with the byte 0xce. In version 7, this requests user 13AE742 of shard 3 of 24:
//
//	ce 00 00 00 0d 95 05 02 03 a7 31 33 41 45 37 34 32 00
//
//	ce               msgpack's format byte for a uint32
//	00 00 00 0d      body length, big-endian: 13 bytes; the limit is 1 MiB (1048576)
//	95               the body: an array of 5 elements
//	05               kind 5, get
//	02               request id 2, which the response will repeat
//	03               shard 3
//	a7 31 33 … 32    id, a string of 7 bytes: 13AE742
//	00               revision 0: the id is a user's
//
// The response is an outcome frame. It carries user data, so its last element is a checksum:
//
//	ce 00 00 00 24 97 07 02 01 01 99 a7 31 33 41 45 37 34 32 a3 41 64 61 a5 61 64 61 40 78 07 01 2a 00 00 a0 90
//	  ce 49 77 57 c6
//
//	97 07 02         an array of 7 elements, kind 7, request id 2
//	01 01            result 1 (found), 1 node touched
//	99 a7 31 … a0    record: id, name, email, group, epoch, lsn, created, updated, attributes
//	90               times: empty, because the request was fast
//	ce 49 77 57 c6   CRC32C of the preceding bytes of the body
//
// A connection starts with a handshake. The dialer sends hello; the node responds with welcome, or sends an error and
// closes the connection. Frames are simple enough to type. This is a hello and a ping for a cluster with 24 shards and
// the nodes db-0, db-1 and db-2, in that order (f3 2a … 57 is the hash of "db-0,db-1,db-2"):
//
//	ce 00 00 00 33 93 01 01 dc 00 11 07 07 a6 74 61 6e 64 65 6d a6 63 6c 69 65 6e 74 a7 62 79 2d 68 61 6e 64 a0 c4 00
//	  cf f3 2a 34 5b 60 dc 6f 57 18 00 00 00 00 00 00 90 00
//	ce 00 00 00 03 92 03 02
//
//	{ printf '\xce\x00\x00\x00\x33\x93\x01\x01\xdc\x00\x11\x07\x07\xa6tandem\xa6client\xa7by-hand\xa0\xc4\x00'
//	  printf '\xcf\xf3\x2a\x34\x5b\x60\xdc\x6f\x57\x18\x00\x00\x00\x00\x00\x00\x90\x00'
//	  printf '\xce\x00\x00\x00\x03\x92\x03\x02'; } | nc -N 127.0.0.1 7400 | od -A d -t x1z
//
// # Versions
//
// Hello and welcome each carry a greeting, which starts with the range of protocol versions that the sender supports.
// If the ranges overlap, everything after the greeting uses the highest common version and is decoded strictly as that
// version. Otherwise the connection is rejected with a version error. Adjacent releases thus interoperate, whichever
// side dials. A new version may:
//
//   - add or remove fields after the kind and request id. Each field has a first version and may have a last one.
//   - add kinds.
//   - append elements to the greeting. A sender writes the greeting of its highest version, because it does not know
//     the peer's versions yet. An older receiver skips the elements that it does not know.
//
// This build supports versions 12 and 13. Version 13 adds the lsn and history of an ask.
//
// A greeting with the role client and the range 7 to 7 is that of the manual's client, which works with every release.
// Its frames lack these fields: authrevision, authrequired and uptime; the survey and epoch of a get; the earliest, if
// and edits of a write; and the survey of an outcome.
//
// Some things never change, because they are read before a version is agreed on: the format byte and the length, the
// kind and request id, the first two elements of the greeting, and the kinds error and hello.
//
// # Requests, responses and streams
//
// The dialer chooses request ids, which must be unique among its in-flight requests on the connection. Responses arrive
// in any order. Every request except list and listby gets exactly one response: the kind named below, or an error.
// Replication frames (kinds 12 to 20, 25 to 28, and 30 to 32) have request id 0, belong to the stream of the shard that
// they name, and are ordered. Unsolicited frames (leases, Raft messages, views) also have request id 0.
//
// The response to a list is one or more pages with its request id; all but the last have the "more" field set.
// Together they hold at most "limit" records, in order. The records and the "users" field all reflect the shard at a
// single point in time. Frames for other requests may arrive between two pages. A replica sends no page until it knows
// that it may serve the whole list, so each page is valid on arrival. An error after some pages means that the rest is
// unavailable and the list must be requested again.
//
// # Clocks
//
// The nodes share a clock, which never goes back but may stand still or leap. A node moves it forward to the clock in
// any frame of another node, before it acts on that frame. A client learns it from welcome and pong, and gives each
// write the readings between which it may start. A later write fails with overdue, and an earlier one with unavailable.
// No leader executes two attempts of a write if all their periods lie within 10 s.
//
// In version 7, the clock belongs to the connection. It equals the node's uptime at the handshake, and then
// advances with the cluster's.
//
// # Surveys
//
// A replica responds to a read once the shard's other replica, or its witness, has answered a lease ping that was sent
// after the read. A survey saves that round trip. The client sends counts with its revision of the views to enough
// nodes to meet every majority; a count may have no shards. A node responds with the code outdated if it may know of
// later views. If none does, the client may use the responses to all of that query's requests with the same survey.
//
// An outcome, the hits of a search by indexes, and the counts of no shards have the node's own revision as survey, or 0
// if it may know of later views. Such a response vouches for any revision that is not lower. So a get with a survey
// and its shard's epoch may get an unconfirmed outcome, with 1 as touched. The client may use that once the backup has
// vouched, in response to a frame that was sent after the read began.
//
// # Frame table
//
// Fields follow the kind and request id in this order. "crc" marks the kinds that end in a checksum, and "gw" is a
// gateway or any other client.
//
//	kind  name         crc  direction          fields
//	0     error        -    any                code text
//	1     hello        -    dialer → node      greeting
//	2     welcome  -  node → dialer  greeting clock founders known reached resumed authrevision authrequired uptime
//	3     ping         -    any                -
//	4     pong         -    any                clock text uptime
//	5     get          -    gw → replica       shard id revision survey epoch
//	6     write        crc  gw → replica       shard deadline request op fields record match unless revision tokens
//	                                           earliest if edits
//	7     outcome      crc  replica → gw       result touched record times survey
//	8     count        -    gw → replica       shards survey
//	9     counts       -    replica → gw       counts survey
//	10    list         -    gw → replica       shard offset after limit survey
//	11    page         crc  replica → gw       shard users more records lastepoch lsn
//	12    ask          -    leader → backup    shard epoch stream named lsn history
//	13    position     -    backup → leader    shard epoch lsn lastepoch base
//	14    append       crc  leader → backup    shard epoch lsn applied entries befores replaced clock digests
//	15    stored       -    backup → leader    shard epoch lsn
//	16    applied      -    leader → backup    shard epoch lsn
//	17    streamerror  -    backup → leader    shard epoch code text
//	18    snapbegin    -    leader → backup    shard epoch lsn bytes
//	19    snapdata     crc  leader → backup    shard epoch records
//	20    snapend      crc  leader → backup    shard epoch lsn history entries befores replaced clock digests
//	21    leaseping    -    node → node        start at lease state claims lastentries sync clock urged
//	22    leasepong    -    node → node        at state claims
//	23    raft         crc  node → node        data
//	24    views        crc  node → gw          views revision constraints indexrevision indexed authrevision authrequired
//	25    storedpiece  -    backup → leader    shard epoch
//	26    ages         crc  leader → backup    shard epoch expiry clock
//	27    snapsum      crc  leader → backup    shard epoch users checksum
//	28    scrub        crc  replica → replica  shard epoch lsn phase users checksum text
//	29    cluster      crc  node → gw          revision slots ring targets learners
//	30    witness      crc  leader → witness   shard epoch lsn lastepoch applied more entries befores replaced clock
//	                                           digests
//	31    fetch        -    backup → witness   shard epoch lsn at
//	32    suffix       crc  witness → backup   shard epoch named marker base lsn history expiry entries befores
//	                                           replaced clock digests
//	33    changes      -    gw → node          cursors
//	34    events       crc  node → gw          runs text entries
//	35    snapevents   crc  leader → backup    shard epoch entries
//	36    countby      -    gw → replica       shards fields email group survey
//	37    listby       -    gw → replica       shard offset after limit fields email group survey
//	38    matches      crc  replica → gw       counts records
//	39    search  -  gw → replica  shard after limit fields email group query selection index shards wasted more survey
//	40    hits         crc  replica → gw       shard more after records users code rank wasted survey
//	41    private      crc  node → dialer      revision text
//	42    copyend      -    witness → leader   shard epoch lsn lastepoch
//	43    copied       -    witness → leader   shard epoch lsn
//	44    served       crc  leader → node      shard epoch lsn history at
//	45    echo         -    any                data
//	46    erasures     -    gateway → node     shard epoch lsn limit
//
// The purpose of each kind:
//
//	error        a request failed; with code 1 the connection is also closed
//	hello        opens the handshake
//	welcome      response to hello
//	ping         requests a pong
//	pong         response to ping: the clocks, and the sender's failing health checks as text (empty if none)
//	echo         tests whether large packets pass; the node responds with the same frame
//	get          reads one user or, with a revision, one reservation; a backup forwards it to the leader
//	write        creates, updates, deletes or, replaces one user; forwarded like get. A backup puts
//	             its view's epoch into the record that it forwards, which a node that took over later refuses. The
//	             operations reserve and fence, also keep values unique; see shard.Reserve. The operation
//	             erase records that a deleted user must never be restored; with an email, its id is a hash and the
//	             email the cluster, epoch and LSN of another cluster's erasure (version 13)
//	erasures     requests a shard's erasures after a position; the response is a page, with each hash as a name
//	outcome      response to get and write. With the results from 10 (unreserved) on, there is no user: the record's
//	             second element names the field that the result is about, and its third may give a detail
//	count        requests the user counts of shards
//	counts       response to count
//	list         requests a range of one shard's users
//	page         response to list; further pages follow while more is true. The last page of a list
//	             without a filter has a position in the log: that of the last write which the pages may reflect
//	ask          starts a replication stream by asking where the backup's log ends. To a witness, lsn and
//	             history describe a log whose writes from earlier namings are on both replicas
//	position     response to ask: the end of the backup's log, all of which is stored
//	append       log entries in LSN order, starting at lsn
//	stored       the backup has stored and synced its log up to lsn
//	applied      the leader has applied its log up to lsn
//	streamerror  the stream cannot continue; code and text give the reason. The code busy postpones a
//	             snapshot, and the stream stays open
//	snapbegin    starts a snapshot of the shard as of lsn. Bytes is the disk space that it needs
//	snapdata     a chunk of the snapshot's records
//	storedpiece  the latest chunk is stored and synced; the leader waits for this before it sends more
//	snapend      completes the snapshot. entries is the request-id window: the recent writes by which a replica
//	             recognizes a retry. The window may be split: a frame with lsn 0 and entries is not the last snapend
//	leaseping    requests leases and reports the sender's health
//	leasepong    repeats the ping's "at" field, grants leases, and says if the sender's own pings are unanswered
//	raft         a Raft message
//	views        the views of all shards; sent after welcome and whenever one changes
//	ages         precedes the entries that repair a backup, and gives the expiry times of their request ids
//	snapsum      follows a snapshot's last records, and gives their count and checksum
//	scrub        compares the replicas at lsn. Phase 1 carries the sender's user count and, as text, any known
//	             difference. Phase 2 carries the same and makes both replicas scan. Phase 3 carries the result of the
//	             scan. Phase 4 means that the sender cannot take part
//	cluster      the cluster's nodes, and where each shard belongs; precedes views. Sent only once an operator has
//	             changed the nodes
//	witness      log entries for a witness, which stores the end of the log (its suffix) while the backup is out of
//	             sync. They replace whatever the suffix has after lsn. lastepoch is the epoch of lsn, or 0 if the frame
//	             continues the previous one. The witness may delete its entries up to applied. If more is false, the
//	             entries reach the end of the leader's log. As with a backup, the stream begins with ask and position,
//	             and is acknowledged with stored
//	fetch        requests the suffix after lsn, which is where the backup's log ends
//	suffix       response to fetch, once the witness has stopped accepting that epoch's writes. The suffix reaches from
//	             base+1 to lsn; entries holds the next ones that the backup lacks. The leader may fetch
//	             too, to repair its backup. It gets entries at once, and the witness keeps accepting writes
//	changes      requests the committed writes of shards, for the change feed
//	events       response to changes. For each cursor, runs describes the consecutive writes that follow it. entries has
//	             the writes of all runs in order, about 256 KiB at most; earlier cursors are served first. text says why
//	             the first unavailable shard is unavailable
//	snapevents   a chunk of the leader's event log, oldest first and without request ids; sent after the last snapdata,
//	             and acknowledged like it
//	countby      like count, for the users that have the email (ignoring ASCII case), the group, or both, as fields
//	             says. Fails with noindex if the cluster lacks the index, with backfilling if this replica is still
//	             building it, and with toomany if more than 1000 users of a shard have the email
//	listby       like list, for the same users; the pages' "users" field counts only them
//	matches      response to countby. records is empty, or has all the counted users, in the order of counts and then
//	             in list order; that saves most email lookups a second request
//	search       scans one shard in list order, for at most limit users that match selection. It needs no index. The
//	             replica stops after about 20 ms or 512 KiB. With index, it examines only the users whom indexes
//	             propose. Such a search can be for all of shards, which ascend: after then applies to the first, and
//	             shard is where the whole page begins. fields, email, group, query and more are ignored
//	hits         response to search. after is the last user that was examined, and empty if there was none. If more is
//	             true, the shard may have further users, and the next search continues after that one. users is the
//	             number of matches if the selection asks for a count, and otherwise 0. For a search with shards, all
//	             users up to rank have been examined, and so have all up to after in shard and those of earlier
//	             shards. An ordered one has only the first limit matches among them. code is toomany if a scan must
//	             do the rest. wasted is work, in scanned users, whose sum the next search repeats
//	private      the keys of the private attributes, separated by spaces; the highest revision counts. It precedes the
//	             first response that follows a change. The users in frames are whole, so the receiver hides these keys
//	served       response to the fetch of a node that has lost its role in the shard, if the leader serves with its
//	             backup in sync. lsn and history describe the leader's log. at repeats that of the fetch: the time on
//	             the asking node's clock at which the response expires
//
// # Fields
//
//	shard epoch lsn applied touched offset limit
//	                        unsigned integers. In a get or a write, shard is the upper half of the 128-bit product of the
//	                        id's xxhash64 (seed 0) and the number of shards
//	named marker base       unsigned integers that describe a witness's suffix. named is the epoch in which the node
//	                        became the witness (0 if it has stored nothing). marker is the last epoch in which it had
//	                        stored up to the end of the leader's log. base is the LSN just before the suffix.
//	                        In an ask, a named above 0 makes the receiver the next witness
//	stream                  unsigned integer: the dialer's number for this connection; later connections have higher ones
//	users                   unsigned integer: the number of users in the whole shard
//	lastepoch               unsigned integer: the epoch of the last write in the log, 0 if the log is empty
//	checksum                unsigned integer: the sum, modulo 2^64, of each user's xxhash64 (seed 0) over epoch, lsn
//	                        and group (8 bytes each), then id, name and email (each preceded by a 4-byte length),
//	                        then created and updated (8 bytes each) and attributes, unless all three are empty. All
//	                        numbers are big-endian
//	expiry                  [lsn lsn …], at most 64: the request ids up to the LSN at index k expire in k seconds
//	code op fields state result phase
//	                        unsigned integers below 256; see Code, IsUnhealthy, and shard.Op, shard.HasName and
//	                        shard.Result. The fields of a write can have shard.Brief
//	clock                   nanoseconds on the cluster's clock when the frame was sent; see Clocks
//	uptime                  likewise on the sender's boot-time clock
//	earliest deadline       the first and last reading of clock at which a write may start
//	survey                  the cluster frame's revision plus the epochs of all views, or 0 for none
//	urged                   boolean; the ping is sent ahead of its time, because responses wait for it
//	start                   the start number of the pinging process, which increases each time its store is started
//	lease                   nanoseconds for which a granted lease lasts; the receiver ignores it
//	at                      when the ping was sent, in nanoseconds on the pinging node's boot-time clock.
//	                        For a fetch, see served; one to a witness has 0
//	id text email           strings
//	group                   signed 64-bit integer
//	request                 16 bytes that identify a write across all its attempts
//	after                   bytes: the list starts after the user with this id; nil or empty to use offset instead
//	more                    boolean: another page of the same list, or another witness frame, follows
//	data                    bytes; nil is the same as empty
//	greeting                [least most cluster role name build incarnation ring shards lease grace store start
//	                        nonce revision slots recovered], see below
//	cursors                 [shard origin epoch lsn …], at most 1024. Origin 0 reads after the given position, 1 from the
//	                        end of the committed log, and 2 from the oldest write that the node has
//	runs                    [shard state epoch lsn horizonepoch horizon count …]: count entries follow the position, and
//	                        the committed log ends at the horizon. State is 0 found, 1 unavailable, 2 expired (the next
//	                        write is gone) or 3 diverged (the position is not in the log)
//	known                   [start nonce]: the latest start of the dialer's store known to the cluster; zeros if none
//	reached, resumed        that store's latest known checkpoint; and the one with which the sender's
//	                        process began, plus 1, or 0 until it takes part in the cluster
//	authrevision            unsigned integer that increases with each change of authrequired
//	authrequired            boolean; a gateway that takes no tokens must serve nobody
//	founders                [store store …], at most 64: the stores that bootstrapped the cluster; empty until then
//	record                  [id name email group epoch lsn created updated attributes]. The times are Unix milliseconds,
//	                        or 0 if unknown. attributes is a JSON object as a string, without white space or optional
//	                        escapes, and empty if there are none. In an update it is a merge patch, which may be null
//	query                   [text createdafter createdbefore updatedafter attributes]; send ["" 0 0 0 []]
//	selection               [order descending count above below terms]; terms is [field value op then else …], at most
//	                        1024 groups. With an order, only ranks between above and below match. Package shard/search
//	                        defines terms and ranks
//	match unless            preconditions. [] is none, [1] matches a user of any version, and
//	                        [2 epoch lsn epoch lsn …], at most 16 pairs, matches a user with one of these versions.
//	                        The write is applied only if the user satisfies match and does not satisfy unless
//	if                      terms, as in selection, that must select the user of an update or a delete
//	edits                   [op path value …], at most 64, for an update. op is 0 increment, 1 remove or
//	                        2 add. path is as the field of a term, and value is JSON; see shard.Edit
//	digests                 [entry edits …], the shard.Entry.Edits of each write that had edits
//	tokens                  [reservation epoch lsn upto …], at most 512; see shard.Token
//	constraints             [field state …], at most 32; see Constraint. With it, and in get and write, revision is
//	                        that of the constraints
//	shards                  [shard shard …], at most 4096
//	times                   [queue read backup disk]: microseconds that the request spent at the node waiting in the
//	                        queue, reading a file, waiting for the backup, and writing to disk. [] unless the request
//	                        took at least 10 ms there
//	counts                  [shard users shard users …], at most 4096 pairs
//	history                 [epoch lsn epoch lsn …], at most 4096 pairs: the first LSN of each epoch in the log
//	claims                  [shard epoch shard epoch …], at most 4096 pairs
//	lastentries             [shard epoch lastepoch lsn …], at most 1024 groups: for each shard that the sender led
//	                        before it restarted, the epoch in which it led, and the epoch and LSN of its last log entry
//	sync                    unsigned integer: how long the sender's recent syncs took, in ns; 0 on a fast disk
//	views                   [epoch leader backup insync …] by shard, at most 1024 groups; insync is a boolean
//	revision                unsigned integer: increases with each change of slots, ring, targets or learners
//	slots                   [name address status …] by node number, at most 64 groups; status is 0 for an unused
//	                        number, 1 for a joining node, 2 for an active one, and 3 for one that is leaving
//	ring                    in a cluster frame: [node node …], the node numbers in ring order
//	targets                 [first second …] by shard: the nodes that should hold it, the preferred leader first
//	learners                [shard node …]: the nodes that are receiving a copy of a shard, to replace its backup
//	records                 [record record …], at most 1001
//	entries                 [request result record wall …], at most 4096 groups; wall is the Unix time in milliseconds
//	                        at which the leader gave the write its LSN
//	befores                 [entry emailhash group …], a user's email and group before an update or
//	                        delete; [] while the cluster has no index. entry is the write's position in entries, from
//	                        0. emailhash is the low 32 bits of the xxhash64 of the email in ASCII lower case. The value
//	                        0 is reserved for an empty email, so a hash of 0 is sent as 1
//	replaced                [entry values …], likewise for the other indexes that the leader knew.
//	                        values is a JSON object as a string, such as {"attributes.org":["acme"],"name":[]}. Each
//	                        array has the old value, or null for none. It may be empty if the records stay.
//	                        For a nested attribute whose path passes through an array, the old value is an array of
//	                        the members at the path's end
//	indexed indexrevision   [name name …], the cluster's indexes other than email and group; and an
//	                        unsigned integer that increases with each change of an index
//	index                   a field as in a term, whose index must serve the search, or "" for a scan.
//	                        Fails with backfilling if this replica lacks the index, and with toomany if it has too many
//	                        candidates. If the field is also the order, the records come in that order, and after is a
//	                        rank in both frames
//
// Integers may use any msgpack integer format; Tandem writes the shortest. Nothing else is converted. A nil, float,
// negative number or string in a field of another type is rejected with an error that names the field. A frame with
// too many or too few elements is rejected too.
//
// # Greeting
//
//	least most         unsigned integers: the lowest and highest protocol version that the sender supports
//	cluster name build strings: the cluster's name, the sender's name, and a human-readable description of its build
//	role               "gateway", "node", or "client" for an application, whose writes a node checks more strictly
//	incarnation        the 16-byte UUID that a cluster gets at bootstrap; empty until the sender knows it
//	ring               unsigned integer: xxhash64 (seed 0) of the node names in ring order, joined by ","
//	shards             unsigned integer: the number of shards
//	lease grace        nanoseconds: how long the sender's leases last, and how long it waits before it replaces a
//	                   leader; 0 from a gateway. They are not compared
//	store              unsigned integer: the member id of the sender's store; 0 from a gateway
//	start nonce        unsigned integers: the start number of the store, and a random number that identifies the
//	                   process; 0 from a gateway
//	revision slots     the latest list of nodes that the sender knows; 0 and [] until an operator
//	                   changes the nodes. If either side has such a list, ring is not compared
//	recovered          the epoch of the latest "node recover" that the sender knows, or 0. A node that
//	                   rejects a hello for this sends its welcome before it disconnects, so that both sides know
//
// If two greetings are incompatible, the handshake fails with an error frame. Each reason has its own code (versions,
// cluster, incarnation, ring, shards, name), and the text gives the values of both sides.
//
// # Checksum
//
// TCP's checksum is weak, and a flipped bit in a record would be stored on two nodes and never detected. The kinds that
// carry such data therefore end in a CRC32C (Castagnoli) of all preceding bytes of the body, written as a msgpack
// uint32 in its five-byte form. A mismatch is ErrChecksum. The receiver then drops the connection, because it cannot
// know what else is corrupt.
//
// # Hostile input
//
// The msgpack library allocates whatever a length field claims, and recurses as deeply as arrays nest. Eleven bytes can
// request 32 GiB, and deep nesting overflows the stack, which is fatal in Go. ReadFrame therefore rejects a length
// above MaxFrame and grows its buffer only as bytes arrive. Decode first calls Check, which neither recurses nor
// allocates. Check requires exactly one array, nested at most MaxDepth (8) deep, with every length within the remaining
// bytes, and no trailing bytes, maps or extension types. Errors give the offset in the body (from 0) and what was
// expected. The receiver sends that text in an error frame and closes the connection.
//
// A request that is only too large (MaxRequest), or whose intact body has an invalid field, instead gets an error frame
// with its id and the code BadRequest. The connection then stays open.
//
// # TLS
//
// A node that has certificates requires TLS 1.3 on every connection; the frames inside are the same. Each side presents
// a certificate with the URI tandem://CLUSTER/ROLE/NAME. The role must match the greeting, and so must the name of a
// node. The TLS handshake itself accepts any certificate. A node that rejects the dialer's certificate responds to
// hello with an error frame that has a dedicated code. A dialer that rejects the node's certificate sends such a frame
// instead of hello. A dialer that does not use TLS gets the error in plaintext.
//
// # Text commands on the same port
//
// If the first byte of a connection is an ASCII letter, the node reads lines of text and responds in JSON, so that
//
//	printf 'GET 13AE742\n' | nc -N 127.0.0.1 7400
//
// works from any shell. HELP lists the commands. The node implements them; they are not part of this package.
package wire
