/* import_copy.c - fetch messages and store them, a batch at a time. The source's sizes are never asked for, as Exchange
 * estimates them: a batch is stored as soon as enough bytes have arrived. What a FETCH of many has not brought is asked
 * for one by one, over a new connection if the source has ended the old one. */
#include <stdlib.h>

#include <openssl/sha.h>

#include "import_private.h"

#include "base64.h"
#include "clock.h"
#include "imap_date.h"

#define BATCH_BYTES (8u << 20)
#define SILENCES_MAX 3
#define CONTENT_ID_BYTES 24 /* of the SHA-256 (email_id.c) */

struct copy_batch {
	struct import_pass *pass;
	struct arena arena; /* of the bodies */
	struct import_body bodies[IMPORT_AT_A_TIME];
	size_t count, bytes;
	bool has_failed; /* at the backend */
	bool was_listed; /* the last command had a FETCH response */
};

static const char *content_id(struct arena *a, struct bytes text)
{
	uint8_t hash[SHA256_DIGEST_LENGTH];
	struct buffer id = { 0 };
	const char *kept;

	(void)SHA256(text.p, text.n, hash);
	buffer_add_u8(&id, 'S');
	base64_encode(&id, bytes_make(hash, CONTENT_ID_BYTES));
	for (size_t i = 1; i < id.n; i++)
		id.p[i] = id.p[i] == '+' ? '-' : id.p[i] == '/' ? '_' : id.p[i];
	kept = arena_str(a, buffer_bytes(&id));
	buffer_fini(&id);
	return kept;
}

/* Whether B is here already. A spare stands for one message only: one with B's UID, else the oldest. */
static bool adopt_spare(struct import_pass *p, const struct import_body *b)
{
	struct import_spare *first = map_take(&p->spares, bytes_of(b->id)), **at = &first;
	struct source_message *m = b->message;
	const struct source_message *former;

	if (first == NULL)
		return false;
	while ((*at)->uid != m->uid && (*at)->next != NULL)
		at = &(*at)->next;
	m->here = (*at)->uid;
	*at = (*at)->next;
	if (first != NULL)
		(void)map_put(&p->spares, bytes_of(b->id), first);
	p->spare_count--;
	former = map_get_u64(&p->former, m->here);
	m->is_ours = former != NULL ? former->is_ours : m->here == m->uid && p->source.validity == p->target.validity;
	m->old_flags = former != NULL ? former->old_flags : import_flags(p, BYTES_NONE);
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

/* Append B unless it was pushed, and count it. */
static bool settle_body(struct import_pass *p, const struct import_body *b)
{
	struct import_user *u = p->user;
	struct source_message *m = b->message;

	if (m->here == 0 && !import_target_append(p, b)) {
		if (u->own.asker == NULL || import_link_said(&u->own, "UNAVAILABLE") ||
		    import_link_said(&u->own, "OVERQUOTA"))
			return false;
		report_message(p, m);
		return true;
	}
	p->has_clash |= p->source.validity == p->target.validity && m->here != m->uid &&
	                map_get_u64(&p->messages, m->here) != NULL;
	m->is_ours = true;
	m->old_flags = m->flags;
	import_count(u, IMPORT_COPIED, 1);
	import_count(u, IMPORT_BYTES, b->text.n);
	import_count(u, IMPORT_RENUMBERED, m->here != m->uid || p->source.validity != p->target.validity);
	return true;
}

static void store_batch(struct copy_batch *c)
{
	struct import_pass *p = c->pass;
	struct import_body missing[IMPORT_AT_A_TIME];
	size_t count = 0;
	bool ok = !c->has_failed;

	qsort(c->bodies, c->count, sizeof(c->bodies[0]), compare_bodies);
	for (const struct import_body *b = c->bodies; b < c->bodies + c->count; b++) {
		bool is_filed = p->folder->kind > IMPORT_FOLDER && map_get(&p->user->filed, bytes_of(b->id)) != NULL;

		if (!adopt_spare(p, b) && !is_filed)
			missing[count++] = *b;
	}
	if (ok && count > 0)
		ok = (p->folder->is_here || import_target_create(p)) && import_push_messages(p, missing, count);
	for (size_t i = 0; ok && i < count; i++)
		ok = settle_body(p, &missing[i]);
	c->has_failed = !import_ledger_add(p, c->bodies, c->count) || !ok;
	c->count = c->bytes = 0;
	arena_fini(&c->arena);
}

static struct bytes copy_without_nul(struct copy_batch *c, uint32_t uid, struct bytes text)
{
	uint8_t *copy;

	if (bytes_find(text, '\0') == text.n)
		return arena_copy(&c->arena, text);
	import_note(c->pass->user, c->pass->folder, "UID %u: NUL bytes become 0x80", uid);
	copy = arena_alloc(&c->arena, text.n);
	for (size_t i = 0; i < text.n; i++)
		copy[i] = text.p[i] == 0 ? 0x80 : text.p[i];
	return bytes_make(copy, text.n);
}

static void take_fetched_body(void *arg, uint64_t number, const struct csync_value *word)
{
	struct copy_batch *c = arg;
	struct import_pass *p = c->pass;
	const struct csync_value *text = import_item(word->next, "BODY[]");
	struct source_message *m = map_get_u64(&p->messages, import_number(import_item(word->next, "UID"), UINT32_MAX));
	struct import_body b = { .message = m };

	(void)number;
	c->was_listed |= import_is(word, "FETCH");
	if (c->has_failed || m == NULL || m->is_fetched || m->flags == NULL || m->old_flags != NULL)
		return;
	if (text == NULL || text->kind != CSYNC_TEXT || text->text.n == 0)
		return;
	if (!imap_datetime_parse(csync_text(import_item(word->next, "INTERNALDATE")), &b.date)) {
		import_note(p->user, p->folder, "UID %u: has no valid date of arrival, and gets today's", m->uid);
		b.date = clock_wall_s();
	}
	m->is_fetched = true;
	b.text = copy_without_nul(c, m->uid, text->text);
	b.id = content_id(&c->arena, b.text);
	b.guid = import_digest(&c->arena, "SHA1", b.text);
	c->bodies[c->count++] = b;
	c->bytes += b.text.n;
	if (c->count == IMPORT_AT_A_TIME || c->bytes >= BATCH_BYTES)
		store_batch(c);
}

static bool reopen_source(struct import_pass *p)
{
	struct import_user *u = p->user;
	struct import_status now;

	if (u->source.asker != NULL)
		return true;
	if (u->silences >= SILENCES_MAX)
		return fault_set(&u->why, FAULT_TRANSIENT, "the source has stopped answering");
	return import_login(u) && import_examine(&u->source, p->folder->source, &now, &u->why) &&
	       (now.validity == p->source.validity ||
	        fault_set(&u->why, FAULT_TRANSIENT, "its UIDVALIDITY has changed during the import"));
}

static bool fetch_bodies(struct copy_batch *c, struct source_message **messages, size_t count, struct fault *why)
{
	struct import_user *u = c->pass->user;
	uint64_t start_ms = clock_mono_ms();
	bool ok;

	import_link_begin(&u->source, "UID FETCH");
	for (size_t i = 0; i < count; i++)
		buffer_addf(&u->source.command, "%c%u", i == 0 ? ' ' : ',', messages[i]->uid);
	buffer_add_str(&u->source.command, " (UID INTERNALDATE BODY.PEEK[])");
	ok = import_link_run(&u->source, take_fetched_body, c, why);
	if (u->source.asker != NULL)
		u->silences = 0;
	else if (clock_mono_ms() - start_ms >= (uint64_t)u->job->imap.patience_ms)
		u->silences++;
	return ok;
}

static bool is_expunged_at_source(struct copy_batch *c, uint32_t uid)
{
	struct import_link *l = &c->pass->user->source;
	struct fault ignored;

	c->was_listed = false;
	import_link_begin(l, "UID FETCH %u (UID FLAGS)", uid);
	return import_link_run(l, take_fetched_body, c, &ignored) && !c->was_listed;
}

static void fetch_alone(struct copy_batch *c, struct source_message *m)
{
	struct import_user *u = c->pass->user;
	struct fault why;

	if (fetch_bodies(c, &m, 1, &why))
		(void)fault_set(&why, FAULT_CLIENT, "%s",
		                u->source.has_skipped ? "it is larger than maxmessagesize"
		                                      : "the source gives no content");
	if (m->is_fetched || c->has_failed || is_expunged_at_source(c, m->uid))
		return;
	u->why = why;
	report_message(c->pass, m);
}

bool import_copy(struct import_pass *p, struct source_message **messages, size_t count)
{
	struct copy_batch c = { .pass = p };
	struct fault ignored;
	bool ok = true;

	for (size_t at = 0; ok && at < count; at += IMPORT_AT_A_TIME) {
		size_t n = count - at < IMPORT_AT_A_TIME ? count - at : IMPORT_AT_A_TIME;

		ok = reopen_source(p);
		if (ok)
			(void)fetch_bodies(&c, messages + at, n, &ignored);
		for (size_t i = at; ok && !c.has_failed && i < at + n; i++) {
			if (!messages[i]->is_fetched && (ok = reopen_source(p)))
				fetch_alone(&c, messages[i]);
		}
		store_batch(&c);
		ok = ok && !c.has_failed;
	}
	return ok;
}
