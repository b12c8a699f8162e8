/* records.c - message records as variable-length integers, with one or many records in a row. */
#include <string.h>

#include "prototype.h"

enum { MODSEQ, BODY, DATE, SIZE, FLAGS, KEYWORDS, FIELD_COUNT };
enum { MAX_ROW_SIZE = MAX_RECORDS_PER_ROW * FIELD_COUNT * 10 };

struct mailbox {
	uint64_t messages, modseq, bytes;
	char name_and_acl[64];
};

uint32_t records_per_row;
static uint64_t new_modseq;

static uint8_t *encode(uint8_t *at, const uint64_t record[FIELD_COUNT])
{
	for (int i = 0; i < FIELD_COUNT; i++) {
		uint64_t n = record[i];

		for (; n >= 128; n >>= 7)
			*at++ = (uint8_t)(n | 128);
		*at++ = (uint8_t)n;
	}
	return at;
}

static const uint8_t *decode(const uint8_t *at, uint64_t record[FIELD_COUNT])
{
	for (int i = 0; i < FIELD_COUNT; i++) {
		uint64_t n = 0;
		int shift = 0;

		for (; *at >= 128; shift += 7)
			n |= (uint64_t)(*at++ & 127) << shift;
		record[i] = n | (uint64_t)*at++ << shift;
	}
	return at;
}

static uint64_t row_key(uint32_t mailbox, uint32_t uid)
{
	return key_of(mailbox, uid / records_per_row);
}

/* Copies the row, if it exists. */
static size_t read_row(enum table table, uint64_t key, void *copy)
{
	struct value v = engine->get(table, key);

	if (v.data != NULL)
		memcpy(copy, v.data, v.size);
	return v.size;
}

uint32_t records_add(uint32_t mailbox, uint32_t size)
{
	static uint64_t lsn; /* 0: not read yet */
	struct mailbox m = { 0 };
	uint8_t row[MAX_ROW_SIZE], *end = row;
	uint64_t size_and_hash[2] = { size };
	uint32_t uid;

	if (lsn == 0)
		read_row(TABLE_META, 0, &lsn);
	size_and_hash[1] = ++lsn * 0x9e3779b97f4a7c15;
	read_row(TABLE_MAILBOX, mailbox, &m);
	uid = (uint32_t)m.messages++;
	m.bytes += size;
	if (uid % records_per_row != 0)
		end += read_row(TABLE_MESSAGE, row_key(mailbox, uid), row);
	end = encode(end, (uint64_t[FIELD_COUNT]){
				  [MODSEQ] = ++m.modseq, [BODY] = lsn, [DATE] = 1800000000 + lsn, [SIZE] = size });
	engine->put(TABLE_MESSAGE, row_key(mailbox, uid), (struct value){ row, (size_t)(end - row) });
	engine->put(TABLE_BODY, lsn, (struct value){ size_and_hash, sizeof(size_and_hash) });
	engine->put(TABLE_MAILBOX, mailbox, (struct value){ &m, sizeof(m) });
	engine->put(TABLE_META, 0, (struct value){ &lsn, sizeof(lsn) });
	return uid;
}

void records_look_up(uint32_t mailbox, uint32_t uid)
{
	const uint8_t *at = engine->get(TABLE_MESSAGE, row_key(mailbox, uid)).data;
	uint64_t record[FIELD_COUNT];

	if (at == NULL)
		errx(1, "mailbox %u has no UID %u", mailbox, uid);
	at = decode(at, record);
	for (uint32_t i = uid % records_per_row; i > 0; i--)
		at = decode(at, record);
	checksum += record[BODY];
}

static void sum_row(uint64_t key, struct value value)
{
	uint64_t record[FIELD_COUNT];

	for (const uint8_t *at = value.data, *end = at + value.size; at < end;) {
		at = decode(at, record);
		checksum += record[BODY] + record[MODSEQ] + record[FLAGS];
	}
}

void records_scan(uint32_t mailbox)
{
	checksum += engine->get(TABLE_MAILBOX, mailbox).size;
	engine->scan(TABLE_MESSAGE, mailbox, sum_row);
}

static void toggle_in_row(uint64_t key, struct value value)
{
	uint8_t row[MAX_ROW_SIZE], *out = row;
	uint64_t record[FIELD_COUNT];

	for (const uint8_t *at = value.data, *end = at + value.size; at < end;) {
		at = decode(at, record);
		record[FLAGS] ^= 1;
		record[MODSEQ] = new_modseq;
		out = encode(out, record);
	}
	engine->put(TABLE_MESSAGE, key, (struct value){ row, (size_t)(out - row) });
}

void records_toggle_flag(uint32_t mailbox)
{
	struct mailbox m = { 0 };

	read_row(TABLE_MAILBOX, mailbox, &m);
	new_modseq = ++m.modseq;
	engine->scan(TABLE_MESSAGE, mailbox, toggle_in_row);
	engine->put(TABLE_MAILBOX, mailbox, (struct value){ &m, sizeof(m) });
}
