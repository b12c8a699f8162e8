/* cyrus_index.c - cyrus.index and cyrus.expunge: a head, and records of one size. Up to version 18 both grew at their
 * ends. Version 19 moves some fields of the head, and version 20 has wider fields in another order. */
#include "cyrus_files.h"

#include <stdlib.h>

#include "order.h"

#define INDEX_OLDEST 6
#define INDEX_SUMMED 12
#define INDEX_ALIGNED 19
#define INDEX_WIDE 20
#define INDEX_NS 1000000000

struct index_file {
	uint32_t version;
	struct bytes head, records;
	size_t record_size, count;
};

uint64_t cyrus_number(struct bytes b, size_t at, size_t n)
{
	return bytes_read_be(bytes_sub(b, at, n));
}

/* Bit by bit: about a hundred bytes of each message are summed. */
uint32_t cyrus_crc(struct bytes b)
{
	uint32_t sum = UINT32_MAX;

	for (size_t i = 0; i < b.n; i++) {
		sum ^= b.p[i];
		for (int bit = 0; bit < 8; bit++)
			sum = sum >> 1 ^ (sum & 1) * 0xedb88320u;
	}
	return ~sum;
}

bool cyrus_is_summed(struct bytes b)
{
	return b.n >= 4 && cyrus_crc(bytes_sub(b, 0, b.n - 4)) == cyrus_number(b, b.n - 4, 4);
}

static uint32_t index_word(struct bytes b, size_t at)
{
	return (uint32_t)cyrus_number(b, at, 4);
}

static bool open_index_file(struct bytes file, struct index_file *f, struct fault *why)
{
	static const uint8_t least_record[] = { 60, 72, 80, 80, 88, 88, 96, 104, 104, 104, 112, 112, 112, 112, 144 };
	const uint32_t version = index_word(file, 8), start = index_word(file, 12);

	*f = (struct index_file){ version, bytes_sub(file, 0, start), bytes_from(file, start), index_word(file, 16),
		                  index_word(file, 20) };
	if (file.n < 76 || start > file.n)
		return fault_set(why, FAULT_CLIENT, "it is missing, or ends in its head");
	if (version < INDEX_OLDEST || version > INDEX_WIDE)
		return fault_set(why, FAULT_CLIENT, "version %u is not one of %d to %d", version, INDEX_OLDEST,
		                 INDEX_WIDE);
	if (start < (version == INDEX_WIDE     ? 192u
	             : version >= INDEX_SUMMED ? 128u
	                                       : 76u) ||
	    f->record_size < least_record[version - INDEX_OLDEST])
		return fault_set(why, FAULT_CLIENT, "its head or its records are too small for version %u", version);
	return version < INDEX_SUMMED || cyrus_is_summed(f->head) ||
	       fault_set(why, FAULT_CLIENT, "its head has a wrong checksum");
}

static void read_index_head(const struct index_file *f, struct cyrus_index *x)
{
	const bool is_wide = f->version == INDEX_WIDE, is_aligned = f->version >= INDEX_ALIGNED;

	*x = (struct cyrus_index){ .version = f->version,
		                   .last_uid = index_word(f->head, is_wide ? 88 : 28),
		                   .uidvalidity = index_word(f->head, is_wide ? 92 : 44),
		                   .options = index_word(f->head, is_aligned ? 64 : 60) };
	if (f->version >= 8)
		x->highestmodseq = cyrus_number(f->head, is_aligned ? 72 : 68, 8);
	if (f->version >= 13) {
		x->pop3_show_after = cyrus_number(f->head, 112, is_wide ? 8 : 4);
		x->annotation_bytes = is_wide ? cyrus_number(f->head, 152, 8) : index_word(f->head, 116);
	}
}

/* Seconds or nanoseconds: no time of a change can be both. */
static uint64_t wide_index_time(struct bytes b, size_t at)
{
	const uint64_t time = cyrus_number(b, at, 8);

	return time >> 40 != 0 ? time / INDEX_NS : time;
}

static struct cyrus_record read_index_record(struct bytes b, uint32_t version)
{
	const bool is_wide = version == INDEX_WIDE;
	const size_t flags = is_wide ? 36 : 32;
	struct cyrus_record m = { .uid = index_word(b, 0), .flags = index_word(b, flags) };

	m.internaldate = is_wide ? cyrus_number(b, 8, 8) / INDEX_NS : index_word(b, 4);
	m.size = is_wide ? cyrus_number(b, 24, 8) : index_word(b, 12);
	m.changed = is_wide ? wide_index_time(b, 112) : index_word(b, 28);
	for (size_t i = 0; i < CYRUS_KEYWORDS / 32; i++)
		m.keywords[i] = index_word(b, flags + 4 + 4 * i);
	if (version >= 8)
		m.modseq = cyrus_number(b, version >= 10 ? 80 : 72, 8);
	/* An upgrade may have left an id of 12 bytes here, which is no hash. */
	if (version >= 10 && cyrus_number(b, 72, 8) != 0)
		m.sha1 = bytes_sub(b, 60, 20);
	if (version >= 13 && !is_wide)
		m.thread = cyrus_number(b, 88, 8);
	if (version >= 15)
		m.savedate = is_wide ? wide_index_time(b, 120) : index_word(b, 52);
	return m;
}

static bool add_index_records(const struct index_file *f, uint32_t flags, struct cyrus_index *x, struct fault *why)
{
	for (size_t i = 0; i < f->count; i++) {
		const struct bytes b = bytes_sub(f->records, i * f->record_size, f->record_size);
		struct cyrus_record m = read_index_record(b, f->version);

		if (f->version >= INDEX_SUMMED && !cyrus_is_summed(b))
			return fault_set(why, FAULT_CLIENT, "record %zu has a wrong checksum", i + 1);
		if (m.uid == 0 || m.uid > x->last_uid)
			return fault_set(why, FAULT_CLIENT, "record %zu has the impossible UID %u", i + 1, m.uid);
		m.flags |= flags;
		x->records[x->count++] = m;
	}
	return true;
}

static_assert(offsetof(struct cyrus_record, uid) == 0, "for order_u32()");

bool cyrus_index_read(struct bytes file, struct bytes expunge, struct arena *a, struct cyrus_index *x,
                      struct fault *why)
{
	struct index_file live, gone = { 0 };

	if (!open_index_file(file, &live, why))
		return fault_context(why, "cyrus.index");
	if (live.count > live.records.n / live.record_size)
		return fault_set(why, FAULT_CLIENT, "cyrus.index ends before its record %zu", live.count);
	if (expunge.n > 0 && live.version < INDEX_SUMMED) {
		if (!open_index_file(expunge, &gone, why))
			return fault_context(why, "cyrus.expunge");
		/* Cyrus also counts records that it leaves out, because their messages are gone. */
		if (gone.count > gone.records.n / gone.record_size)
			gone.count = gone.records.n / gone.record_size;
	}
	read_index_head(&live, x);
	x->records = arena_array(a, live.count + gone.count, sizeof(*x->records));
	if (!add_index_records(&live, 0, x, why))
		return fault_context(why, "cyrus.index");
	if (!add_index_records(&gone, CYRUS_FLAG_EXPUNGED, x, why))
		return fault_context(why, "cyrus.expunge");
	qsort(x->records, x->count, sizeof(*x->records), order_u32);
	for (size_t i = 1; i < x->count; i++) {
		if (x->records[i].uid == x->records[i - 1].uid)
			return fault_set(why, FAULT_CLIENT, "UID %u has two records", x->records[i].uid);
	}
	return true;
}
