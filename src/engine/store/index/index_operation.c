/* index_operation.c - the table "operation": a session's id -> number and hash of its command, time, and for each
 * intent of the command its number and answer (docs/internals/formats.md, "Index"). */
#include "index_operation.h"

#include <string.h>

#include "cursor.h"
#include "index_tables.h"

/* One record in so many looks at so many others, whether they have expired. So there are at most half as many of these
 * as of the others, while anything is written. */
#define FORGET_EVERY 8
#define FORGET_LOOKS_AT 24

struct record {
	uint32_t number, command;
	int64_t time;
	struct bytes steps; /* each u8 step, bytes32 answer */
};

static bool read_record(struct bytes value, struct record *r_r)
{
	struct cursor c = cursor_of(value);
	uint64_t time;

	if (!cursor_u32le(&c, &r_r->number) || !cursor_u32le(&c, &r_r->command) || !cursor_u64le(&c, &time))
		return false;
	r_r->time = (int64_t)time;
	r_r->steps = bytes_from(value, value.n - cursor_left(&c));
	return true;
}

/* KV_NOT_FOUND also where it is malformed: nothing depends on it but an answer. */
static enum kv_result find_record(struct kv_txn *t, const uint8_t *session, struct record *r_r)
{
	struct bytes value;
	enum kv_result r = kv_get(t, T_OPERATION, bytes_make(session, SESSION_ID_SIZE), &value);

	return r == KV_OK && !read_record(value, r_r) ? KV_NOT_FOUND : r;
}

bool operation_is_old(int64_t then, int64_t now, int64_t keep_s)
{
	return then < now - keep_s || then > now + keep_s;
}

/* Remove what has expired of the records behind SESSION's, the first of all coming after the last. Sessions' ids are
 * chosen at random, so that it is the turn of each. */
static enum kv_result forget_next(struct kv_txn *t, const uint8_t *session, int64_t now)
{
	const struct bytes own = bytes_make(session, SESSION_ID_SIZE);
	uint8_t old[FORGET_LOOKS_AT][SESSION_ID_SIZE];
	struct bytes key, value;
	struct kv_cursor *c = kv_seek(t, T_OPERATION, own, &key, &value);
	enum kv_result r = KV_OK;
	size_t count = 0;

	for (int i = 0; c != NULL && i < FORGET_LOOKS_AT; i++) {
		struct record rec;

		if ((!kv_next(c, &key, &value) && !kv_reseek(c, BYTES_NONE, &key, &value)) || bytes_equal(key, own))
			break;
		if (key.n == SESSION_ID_SIZE && read_record(value, &rec) &&
		    operation_is_old(rec.time, now, OPERATION_KEEP_S))
			memcpy(old[count++], key.p, SESSION_ID_SIZE);
	}
	kv_cursor_end(&c);
	while (r == KV_OK && count > 0)
		r = kv_del(t, T_OPERATION, bytes_make(old[--count], SESSION_ID_SIZE));
	return r;
}

enum kv_result index_put_operation(struct kv_txn *t, const struct entry_operation *o)
{
	struct buffer value = { 0 };
	struct record before;
	/* A command begins with its first intent. */
	enum kv_result r = o->id.step == 0 ? KV_NOT_FOUND : find_record(t, o->id.session, &before);

	if (r != KV_OK && r != KV_NOT_FOUND)
		return r;
	buffer_add_u32le(&value, o->id.number);
	buffer_add_u32le(&value, o->id.command);
	buffer_add_u64le(&value, (uint64_t)o->time);
	if (r == KV_OK && before.number == o->id.number && before.command == o->id.command)
		buffer_add(&value, before.steps);
	buffer_add_u8(&value, o->id.step);
	buffer_add_bytes32(&value, o->answer);
	r = kv_put(t, T_OPERATION, bytes_make(o->id.session, SESSION_ID_SIZE), buffer_bytes(&value));
	buffer_fini(&value);
	/* Not by the number alone: many sessions have one command. */
	if (r == KV_OK && (o->id.session[0] + o->id.number) % FORGET_EVERY == 0)
		r = forget_next(t, o->id.session, o->time);
	return r;
}

enum kv_result index_operation(struct kv_txn *t, const struct operation_id *id, enum operation_state *state_r,
                               struct bytes *answer_r)
{
	struct record rec;
	enum kv_result r = find_record(t, id->session, &rec);
	struct cursor c;
	uint8_t step;

	*state_r = OPERATION_NEW;
	if (r != KV_OK || rec.number < id->number)
		return r == KV_NOT_FOUND ? KV_OK : r;
	if (rec.number > id->number || rec.command != id->command) {
		*state_r = rec.number > id->number ? OPERATION_PASSED : OPERATION_OTHER;
		return KV_OK;
	}
	*state_r = OPERATION_STEPPED;
	c = cursor_of(rec.steps);
	while (cursor_u8(&c, &step) && cursor_bytes32(&c, OPERATION_ANSWER_MAX, answer_r)) {
		if (step == id->step) {
			*state_r = OPERATION_DONE;
			break;
		}
	}
	return KV_OK;
}

void index_scan_operations(struct kv_txn *t, struct bytes session, struct index_scan *s_r)
{
	scan_begin(t, T_OPERATION, session, 0, s_r);
}

/* The next intent of a record: its number, and its answer as the mailbox it begins with and the rest. */
static bool next_step(struct cursor *c, uint8_t *step_r, mailbox_id_t *mailbox_r, struct bytes *rest_r)
{
	struct bytes answer;
	struct cursor in;

	if (!cursor_u8(c, step_r) || !cursor_bytes32(c, OPERATION_ANSWER_MAX, &answer))
		return false;
	in = cursor_of(answer);
	if (!cursor_varint(&in, mailbox_r))
		return false;
	*rest_r = cursor_rest(&in);
	return true;
}

bool operation_is_about(struct bytes record, int64_t since, operation_mailbox_fn *fn, void *arg)
{
	struct record rec;
	struct cursor c;
	struct bytes rest;
	mailbox_id_t mailbox;
	uint8_t step;

	if (!read_record(record, &rec) || rec.time < since)
		return false;
	c = cursor_of(rec.steps);
	while (next_step(&c, &step, &mailbox, &rest)) {
		if (fn(arg, mailbox) != 0)
			return true;
	}
	return false;
}

bool operation_is_record(struct bytes record)
{
	struct record rec;
	struct cursor c;
	struct bytes rest;
	mailbox_id_t mailbox;
	uint8_t step;

	if (!read_record(record, &rec))
		return false;
	c = cursor_of(rec.steps);
	while (!cursor_at_end(&c)) {
		if (!next_step(&c, &step, &mailbox, &rest))
			return false;
	}
	return true;
}

enum kv_result index_bring_operation(struct kv_txn *t, struct bytes session, struct bytes record,
                                     operation_mailbox_fn *fn, void *arg)
{
	struct buffer value = { 0 };
	struct record rec, here;
	struct bytes rest;
	mailbox_id_t mailbox;
	uint8_t step;
	struct cursor c;
	enum kv_result r = find_record(t, session.p, &here);

	if (!read_record(record, &rec) || r == KV_FAILED || (r == KV_OK && here.number >= rec.number))
		return r == KV_FAILED ? r : KV_OK;
	buffer_add(&value, bytes_sub(record, 0, record.n - rec.steps.n));
	c = cursor_of(rec.steps);
	while (next_step(&c, &step, &mailbox, &rest)) {
		struct buffer answer = { 0 };

		buffer_add_varint(&answer, fn(arg, mailbox));
		buffer_add(&answer, rest);
		buffer_add_u8(&value, step);
		buffer_add_bytes32(&value, buffer_bytes(&answer));
		buffer_fini(&answer);
	}
	r = kv_put(t, T_OPERATION, session, buffer_bytes(&value));
	buffer_fini(&value);
	return r;
}
