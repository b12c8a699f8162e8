/* import_copy.c - store the messages that the source fetches, a batch at a time. A batch is stored as soon as enough
 * bytes have arrived. UIDs can only be kept in ascending order, so no message is stored ahead of one that may still
 * come. */
#include <stdlib.h>

#include <openssl/sha.h>

#include "import_private.h"

#include "base64.h"
#include "clock.h"
#include "mime_line_ends.h"

#define BATCH_BYTES (8u << 20)
#define MIN_DATE (-62135596800) /* the years 1 to 9999, which IMAP can express */
#define MAX_DATE 253402300799
#define CONTENT_ID_BYTES 24 /* of the SHA-256 (email_id.c) */

static const char *content_id(struct arena *a, struct bytes text)
{
	uint8_t hash[SHA256_DIGEST_LENGTH];
	struct buffer id = { 0 };

	(void)SHA256(text.p, text.n, hash);
	buffer_add_u8(&id, 'S');
	base64_encode(&id, bytes_make(hash, CONTENT_ID_BYTES));
	for (size_t i = 1; i < id.n; i++)
		id.p[i] = id.p[i] == '+' ? '-' : id.p[i] == '/' ? '_' : id.p[i];
	return arena_adopt_str(a, &id);
}

static struct bytes id_in(const struct map *by_id, const struct import_body *b)
{
	for (size_t i = 0; i < sizeof(b->other_ids) / sizeof(b->other_ids[0]); i++) {
		if (map_get(by_id, bytes_of(b->other_ids[i])) != NULL)
			return bytes_of(b->other_ids[i]);
	}
	return bytes_of(b->id);
}

/* Whether B is here already. A spare stands for one message only: one with B's UID, else the oldest. */
static bool adopt_spare(struct import_pass *p, const struct import_body *b)
{
	const struct bytes id = id_in(&p->spares, b);
	struct import_spare *first = map_take(&p->spares, id), **at = &first;
	struct source_message *m = b->message;
	const struct source_message *former;

	if (first == NULL)
		return false;
	while ((*at)->uid != m->uid && (*at)->next != NULL)
		at = &(*at)->next;
	m->here = (*at)->uid;
	*at = (*at)->next;
	if (first != NULL)
		(void)map_put(&p->spares, id, first);
	p->spare_count--;
	former = map_get_u64(&p->former, m->here);
	m->is_ours = former != NULL ? former->is_ours : m->here == m->uid && p->source.validity == p->target.validity;
	m->old_flags = former != NULL ? former->old_flags : import_flags(p, BYTES_NONE);
	return true;
}

/* Whether B is a message of an earlier run whose file has been given another name. */
static bool adopt_renamed(struct import_pass *p, struct import_body *b)
{
	const struct bytes id = id_in(&p->vanished, b);

	b->former = map_take(&p->vanished, id);
	if (b->former == NULL)
		return false;
	if (b->former->twin != NULL)
		(void)map_put(&p->vanished, id, b->former->twin);
	b->message->here = b->former->here;
	b->message->is_ours = b->former->is_ours;
	b->message->old_flags = b->former->old_flags;
	b->former->here = 0;
	b->former->flags = NULL;
	return true;
}

static int compare_bodies(const void *a, const void *b)
{
	uint32_t x = ((const struct import_body *)a)->message->uid, y = ((const struct import_body *)b)->message->uid;

	return (x > y) - (x < y);
}

static void report_message(struct import_pass *p, const struct source_message *m)
{
	(void)fault_context(&p->user->why, "UID %u", m->uid);
	import_problem(p->user, p->folder);
}

void import_batch_reject(struct import_batch *b, struct source_message *m)
{
	m->is_fetched = true;
	report_message(b->pass, m);
}

/* The result is TEXT itself if that has none, else in A. */
static struct bytes without_nul(struct arena *a, struct bytes text)
{
	uint8_t *copy;

	if (bytes_find(text, '\0') == text.n)
		return text;
	copy = arena_alloc(a, text.n);
	for (size_t i = 0; i < text.n; i++)
		copy[i] = text.p[i] == 0 ? 0x80 : text.p[i];
	return bytes_make(copy, text.n);
}

static void note_replaced_nul(const struct import_pass *p, const struct source_message *m)
{
	import_note(p->user, p->folder, "UID %u: NUL bytes become 0x80", m->uid);
}

/* APPEND refuses NUL bytes, even those that a push would have kept. */
static bool append_without_nul(struct import_pass *p, struct import_body b)
{
	const uint8_t *original = b.text.p;
	struct arena a = { 0 };
	bool ok;

	b.text = without_nul(&a, b.text);
	if (b.text.p != original)
		note_replaced_nul(p, b.message);
	ok = import_target_append(p, &b);
	arena_fini(&a);
	return ok;
}

/* Append B unless it was pushed, and count it. */
static bool settle_body(struct import_pass *p, const struct import_body *b)
{
	struct import_user *u = p->user;
	struct source_message *m = b->message;

	if (m->here == 0 && !append_without_nul(p, *b)) {
		if (u->own.asker == NULL || import_link_said(&u->own, "UNAVAILABLE") ||
		    import_link_said(&u->own, "OVERQUOTA"))
			return false;
		report_message(p, m);
		return true;
	}
	m->is_ours = true;
	m->old_flags = m->flags;
	import_removals_note_arrival(u, b->id);
	import_count(u, IMPORT_COPIED, 1);
	import_count(u, IMPORT_BYTES, b->text.n);
	import_count(u, IMPORT_RENUMBERED, m->here != m->uid || p->source.validity != p->target.validity);
	return true;
}

/* The bodies are sorted. Those that are dropped have to be fetched again. */
static void drop_early_bodies(struct import_batch *c)
{
	size_t gap = 0;

	while (gap < c->wanted_count && c->wanted[gap]->is_fetched)
		gap++;
	while (gap < c->wanted_count && c->count > 0 && c->bodies[c->count - 1].message->uid > c->wanted[gap]->uid) {
		c->bodies[--c->count].message->is_fetched = false;
		c->is_blocked = true;
	}
}

static void store_batch(struct import_batch *c)
{
	struct import_pass *p = c->pass;
	struct import_body missing[IMPORT_AT_A_TIME];
	size_t count = 0;
	bool ok = !c->has_failed;

	qsort(c->bodies, c->count, sizeof(c->bodies[0]), compare_bodies);
	drop_early_bodies(c);
	for (struct import_body *b = c->bodies; b < c->bodies + c->count; b++) {
		b->message->is_filed = p->folder->kind > IMPORT_FOLDER &&
		                       map_get(&p->user->filed, id_in(&p->user->filed, b)) != NULL;
		if (adopt_renamed(p, b) || adopt_spare(p, b) || b->message->is_filed || p->user->is_checking)
			continue;
		if (!import_returns_hold(p, b->message))
			missing[count++] = *b;
	}
	if (ok && count > 0)
		ok = (p->folder->is_here || import_target_create(p)) && import_push_messages(p, missing, count);
	for (size_t i = 0; ok && i < count; i++)
		ok = settle_body(p, &missing[i]);
	c->has_failed = (!p->user->is_checking && !import_ledger_add(p, c->bodies, c->count)) || !ok;
	c->count = c->bytes = 0;
	arena_fini(&c->arena);
}

void import_batch_add(struct import_batch *c, struct source_message *m, struct bytes text, const int64_t *date,
                      bool is_exact)
{
	struct import_pass *p = c->pass;
	const struct config *config = p->user->job->config;
	const struct mime_limits limits = { .parts = config_number(config, "mime_max_parts"),
		                            .depth = config_number(config, "mime_max_depth"),
		                            .header = config_number(config, "mime_max_header") };
	const bool has_date = date != NULL && *date >= MIN_DATE && *date <= MAX_DATE;
	struct import_body b = { .message = m, .date = has_date ? *date : clock_wall_s() };
	struct bytes clean;

	import_limit_rate(p->user, text.n);
	if (c->has_failed || c->is_blocked)
		return;
	if (!has_date)
		import_note(p->user, p->folder, "UID %u: has no valid date of arrival, and gets today's", m->uid);
	m->is_fetched = true;
	text = arena_copy(&c->arena, text);
	clean = without_nul(&c->arena, text);
	if (!is_exact && clean.p != text.p)
		note_replaced_nul(p, m);
	b.text = is_exact ? text : mime_with_crlf(clean, &limits, &c->arena);
	b.id = content_id(&c->arena, b.text);
	b.guid = import_digest(&c->arena, "SHA1", b.text);
	b.other_ids[0] = arena_printf(&c->arena, "M%.24s",
	                              b.text.p == text.p ? b.guid : import_digest(&c->arena, "SHA1", text));
	b.other_ids[1] = b.text.p == text.p ? b.id : content_id(&c->arena, text);
	b.other_ids[2] = clean.p == text.p ? b.other_ids[1] : content_id(&c->arena, clean);
	c->bodies[c->count++] = b;
	c->bytes += b.text.n;
	if (c->count == IMPORT_AT_A_TIME || c->bytes >= BATCH_BYTES)
		store_batch(c);
}

bool import_copy(struct import_pass *p, struct source_message **messages, size_t count)
{
	struct import_batch c = { .pass = p };
	bool ok = true;

	for (size_t at = 0; ok && at < count; at += IMPORT_AT_A_TIME) {
		struct fault why;

		c.wanted = messages + at;
		c.wanted_count = count - at < IMPORT_AT_A_TIME ? count - at : IMPORT_AT_A_TIME;
		ok = p->user->job->source->fetch(&c);
		why = p->user->why;
		store_batch(&c);
		if (!ok && !c.has_failed)
			p->user->why = why;
		ok = ok && !c.has_failed;
	}
	return ok;
}
