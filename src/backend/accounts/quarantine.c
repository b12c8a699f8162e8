/* quarantine.c - user.fred.Work is hidden as MOVING.*ID.Work.000000000000002A, with the id of its copy and its own.
 * The copy's description is "REASON TIME ACCOUNT ROOT". */
#include "quarantine.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "account_records.h"

#define RECORD_PREFIX "quarantine:"
#define HEAD_SIZE (sizeof(QUARANTINE_PREFIX) - 1 + QUARANTINE_ID_LENGTH + 1)
#define TAIL_SIZE 17 /* a dot and a mailbox id, or a tilde and one */
#define MAX_COUNTED 1000

void quarantine_choose_id(struct quarantined *q, const struct backend *b, size_t partition, uint64_t cause)
{
	struct buffer text = { 0 };

	buffer_addf(&text, "%s %s %" PRIu64 " %.*s", b->server, b->stores->names[partition], cause, BYTES_FMT(q->root));
	(void)snprintf(q->id, sizeof(q->id), "%012" PRIx64, entry_hash(buffer_bytes(&text)) >> 16);
	buffer_fini(&text);
}

struct attribute_change quarantine_record(const struct quarantined *q, bool is_set, struct arena *a)
{
	const char *value = arena_printf(a, "%.*s %" PRIu64 " %.*s %.*s", BYTES_FMT(q->reason), q->time,
	                                 BYTES_FMT(q->account), BYTES_FMT(q->root));

	return (struct attribute_change){ .user = BYTES_LIT(ACCOUNT_USER),
		                          .name = bytes_of(arena_printf(a, RECORD_PREFIX "%s", q->id)),
		                          .value = is_set ? bytes_of(value) : BYTES_NONE,
		                          .is_set = is_set };
}

bool quarantine_read(struct store_view *v, struct bytes id, struct quarantined *q_r)
{
	char name[sizeof(RECORD_PREFIX) + QUARANTINE_ID_LENGTH];
	struct attribute of = { .user = BYTES_LIT(ACCOUNT_USER) };

	if (id.n != QUARANTINE_ID_LENGTH)
		return false;
	*q_r = (struct quarantined){ .time = 0 };
	memcpy(q_r->id, id.p, id.n);
	(void)snprintf(name, sizeof(name), RECORD_PREFIX "%s", q_r->id);
	of.name = bytes_of(name);
	if (store_view_attribute(v, 0, &of, &q_r->root, NULL) != STORE_OK)
		return false;
	q_r->reason = bytes_cut(&q_r->root, ' ');
	(void)bytes_to_u64(bytes_cut(&q_r->root, ' '), INT64_MAX, &q_r->time);
	q_r->account = bytes_cut(&q_r->root, ' ');
	return true;
}

bool quarantine_next(struct store_view *v, char id[QUARANTINE_ID_LENGTH + 1])
{
	char from[HEAD_SIZE + 1];
	struct view_names it;
	struct bytes name;
	mailbox_id_t mailbox;
	bool has;

	/* The slash follows the dot, and precedes all digits. */
	(void)snprintf(from, sizeof(from), QUARANTINE_PREFIX "%s/", id);
	store_view_names_from(v, BYTES_LIT(QUARANTINE_PREFIX), bytes_of(from), &it);
	it.with_moving = true;
	has = view_names_next(&it, &name, &mailbox) && name.n > HEAD_SIZE;
	if (has)
		(void)snprintf(id, QUARANTINE_ID_LENGTH + 1, "%.*s", QUARANTINE_ID_LENGTH,
		               (const char *)name.p + strlen(QUARANTINE_PREFIX));
	view_names_end(&it);
	return has;
}

size_t quarantine_count(const struct backend *b)
{
	size_t count = 0;

	for (size_t i = 0; i < b->stores->count; i++) {
		char id[QUARANTINE_ID_LENGTH + 1] = "";
		struct store_view *v = store_view_open(b->stores->stores[i], NULL);

		while (v != NULL && count < MAX_COUNTED && quarantine_next(v, id))
			count++;
		store_view_close(&v);
	}
	return count;
}

/* Append ROOT and FOLDERS. If that takes more than MAX bytes, the id of the mailbox replaces the end. */
static void add_fitting_name(struct bytes root, struct bytes folders, mailbox_id_t mailbox, size_t max,
                             struct buffer *to)
{
	const bool fits = root.n + folders.n <= max;

	while (!fits && folders.n > 1 && (root.n + folders.n + TAIL_SIZE > max || !names_is_mutf7(folders)))
		folders.n--;
	buffer_add(to, root);
	buffer_add(to, folders);
	if (!fits)
		buffer_addf(to, "~%" PRIx64, mailbox);
}

void quarantine_hide_name(const struct quarantined *q, struct bytes name, mailbox_id_t mailbox, struct buffer *to)
{
	buffer_addf(to, QUARANTINE_PREFIX "%s", q->id);
	add_fitting_name(BYTES_NONE, bytes_from(name, q->root.n), mailbox, NAMES_MAX - HEAD_SIZE - TAIL_SIZE, to);
	buffer_addf(to, ".%016" PRIX64, mailbox);
}

void quarantine_reveal_name(struct bytes hidden, mailbox_id_t mailbox, struct bytes root, struct buffer *to)
{
	hidden.n -= TAIL_SIZE;
	add_fitting_name(root, bytes_from(hidden, HEAD_SIZE - 1), mailbox, NAMES_MAX, to);
}

void quarantine_names(struct store_view *v, const struct quarantined *q, struct arena *a, struct view_names *it_r)
{
	store_view_names(v, bytes_of(arena_printf(a, QUARANTINE_PREFIX "%s.", q->id)), it_r);
	it_r->with_moving = true;
}
