/* entry_event.c - the bytes of an event (docs/internals/formats.md, "Sieve"), and the limits on those that wait. */
#include "entry_event.h"

#include <endian.h>
#include <stdio.h>
#include <string.h>

#include "apply.h"
#include "clock.h"
#include "index_attribute.h"
#include "log.h"

#define EVENT_RUN_MAX 64 /* bytes of one run */
/* A mailbox gets no event this many modseqs after its oldest one. That is checked in constant time. */
#define EVENTS_BEHIND_MAX 500000
/* An event of several runs must also fit into this many bytes together with those that wait. */
#define EVENTS_BYTES_MAX (4u << 20)

struct bytes imap_event_format_name(char to[EVENT_NAME_SIZE], modseq_t modseq)
{
	(void)snprintf(to, EVENT_NAME_SIZE, SCRIPT_EVENT "%016llx", (unsigned long long)modseq);
	return bytes_of(to);
}

bool imap_event_seek(struct kv_txn *t, mailbox_id_t mailbox, modseq_t from, modseq_t *modseq_r, struct bytes *value_r)
{
	char name[EVENT_NAME_SIZE];
	struct attribute of = { .user = BYTES_LIT(SCRIPTS_USER), .name = imap_event_format_name(name, from) };
	const size_t length = of.name.n;
	struct index_scan scan;
	uint64_t number;
	bool is_found;

	index_scan_user_attributes(t, mailbox, &of, &scan);
	is_found = index_next_attribute(&scan, &of) && of.name.n == length &&
	           bytes_starts(of.name, BYTES_LIT(SCRIPT_EVENT)) &&
	           bytes_read_hex(bytes_from(of.name, length - 16), (uint8_t *)&number, sizeof(number));
	index_scan_close(&scan);
	if (is_found) {
		*modseq_r = be64toh(number);
		*value_r = of.value;
	}
	return is_found;
}

bool imap_event_is_attribute(const struct attribute *of)
{
	return bytes_equal_str(of->user, SCRIPTS_USER) &&
	       (bytes_starts(of->name, BYTES_LIT(SCRIPT_EVENT)) || bytes_equal_str(of->name, SCRIPT_PROGRESS));
}

bool attribute_is_script(const struct attribute *of)
{
	return bytes_equal_str(of->user, SCRIPTS_USER) && !imap_event_is_attribute(of);
}

bool imap_events_wait(struct kv_txn *t, mailbox_id_t mailbox)
{
	struct bytes value;
	modseq_t modseq;

	return imap_event_seek(t, mailbox, 0, &modseq, &value);
}

/* ---- writing ---- */

bool imap_event_place(const struct entry *e, mailbox_id_t *mailbox_r, modseq_t *modseq_r)
{
	if (e->count == 0)
		return false;
	*mailbox_r = e->type == ENTRY_APPEND ? e->append.deliveries[0].mailbox : e->mailbox;
	*modseq_r = e->type == ENTRY_APPEND ? e->append.deliveries[0].modseq : e->modseq;
	return (e->type == ENTRY_APPEND && e->count == 1) || e->type == ENTRY_COPY || e->type == ENTRY_PLACE ||
	       e->type == ENTRY_FLAGS || e->type == ENTRY_SEEN;
}

struct event_run {
	uint32_t first, last;
	struct event_flags flags, changed;
};

/* Message number I of E, as a run of its own. */
static struct event_run event_run_of(struct kv_txn *t, const struct entry *e, size_t i)
{
	struct event_run r = { 0 };
	struct message old;

	if (e->type == ENTRY_APPEND) {
		r.first = e->append.deliveries[i].uid;
		r.flags = (struct event_flags){ e->append.deliveries[i].flags, e->append.deliveries[i].keywords };
	} else if (e->type == ENTRY_COPY || e->type == ENTRY_PLACE) {
		r.first = e->copy.copies[i].uid;
		r.flags = (struct event_flags){ e->copy.copies[i].flags, e->copy.copies[i].keywords };
	} else {
		r.first = e->flags.changes[i].uid;
		r.flags = (struct event_flags){ e->flags.changes[i].flags, e->flags.changes[i].keywords };
		if (index_message(t, e->mailbox, r.first, &old) == KV_OK)
			r.changed = (struct event_flags){ r.flags.system ^ old.flags, r.flags.keywords ^ old.keywords };
	}
	r.last = r.first;
	return r;
}

static bool continues_event_run(const struct event_run *run, const struct event_run *next)
{
	return next->first == run->last + 1 && memcmp(&next->flags, &run->flags, sizeof(run->flags)) == 0 &&
	       memcmp(&next->changed, &run->changed, sizeof(run->changed)) == 0;
}

static void write_event_run(struct buffer *to, const struct event_run *r, uint32_t previous_uid)
{
	buffer_add_varint(to, r->first - previous_uid);
	buffer_add_varint(to, r->last - r->first);
	buffer_add_varint(to, r->flags.system);
	buffer_add_varint(to, r->flags.keywords);
	buffer_add_varint(to, r->changed.system);
	buffer_add_varint(to, r->changed.keywords);
}

/* False: they do not fit into an attribute. */
static bool write_event_runs(struct kv_txn *t, const struct entry *e, struct buffer *to)
{
	struct event_run run = event_run_of(t, e, 0);
	uint32_t previous_uid = 0;

	for (size_t i = 1; i < e->count && to->n <= ATTRIBUTE_VALUE_MAX; i++) {
		const struct event_run next = event_run_of(t, e, i);

		if (continues_event_run(&run, &next)) {
			run.last = next.last;
			continue;
		}
		write_event_run(to, &run, previous_uid);
		previous_uid = run.last;
		run = next;
	}
	write_event_run(to, &run, previous_uid);
	return to->n <= ATTRIBUTE_VALUE_MAX;
}

static bool has_room_for_event(struct kv_txn *t, mailbox_id_t mailbox, modseq_t modseq, size_t run_bytes)
{
	size_t bytes = run_bytes;
	struct bytes value;
	modseq_t at;

	if (imap_event_seek(t, mailbox, 0, &at, &value) && modseq - at > EVENTS_BEHIND_MAX)
		return false;
	/* Each counts at least 1 KiB, which keeps this walk short. */
	for (at = 0;
	     run_bytes > EVENT_RUN_MAX && bytes <= EVENTS_BYTES_MAX && imap_event_seek(t, mailbox, at, &at, &value);
	     at++)
		bytes += 1024 + value.n;
	return bytes <= EVENTS_BYTES_MAX;
}

void imap_event_write(struct kv_txn *t, const struct entry *e, enum event_cause cause, struct bytes user,
                      struct buffer *to)
{
	mailbox_id_t mailbox;
	modseq_t modseq;
	struct mailbox m;
	size_t head;

	if (!imap_event_place(e, &mailbox, &modseq))
		return;
	buffer_add_u8(to, (uint8_t)cause);
	buffer_add_varint(to, e->lsn);
	buffer_add_varint(to, (uint64_t)clock_wall_s());
	buffer_add_bytes32(to, user);
	head = to->n;
	if (write_event_runs(t, e, to) && has_room_for_event(t, mailbox, modseq, to->n - head))
		return;
	buffer_clear(to);
	if (index_mailbox(t, mailbox, &m) == KV_OK)
		log_event(LOG_WARNING, "sieve.event.dropped", LOG_BYTES("user", user), LOG_BYTES("mbox", m.name),
		          LOG_U64("messages", e->count));
}

bool imap_event_apply(struct kv_txn *t, const struct entry *e, struct store_changes *changes)
{
	struct attribute of = { .user = BYTES_LIT(SCRIPTS_USER), .value = e->event };
	char name[EVENT_NAME_SIZE];
	mailbox_id_t mailbox;
	modseq_t modseq;

	if (!imap_event_place(e, &mailbox, &modseq))
		return false;
	of.name = imap_event_format_name(name, modseq);
	changes_note(changes, mailbox, STORE_CHANGE_EVENTS);
	return index_put_attribute(t, mailbox, &of, true) == KV_OK;
}
