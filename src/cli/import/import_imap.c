/* import_imap.c - an IMAP server as the source. Sizes are not relied on, as Exchange estimates them. Messages that a
 * FETCH of many has not brought are fetched one by one, over a new connection if the source has ended the old one. */
#include "import_private.h"

#include "clock.h"
#include "imap_date.h"
#include "mime.h"

#define SILENCES_MAX 3
/* Messages in one command under a rate limit, since the source sends them all at full speed. */
#define LIMITED_FETCH 10

struct body_fetch {
	struct import_batch *batch;
	bool was_listed; /* the last command had a FETCH response */
};

static bool check_imap_source(struct import_job *j, struct fault *why)
{
	struct imap_client *source = import_link_dial(&j->imap, why);
	bool ok = source != NULL;

	imap_client_free(&source);
	return ok;
}

static const char *imap_origin(struct import_user *u)
{
	return arena_printf(&u->arena, "%s\n%s", u->job->imap.address, u->account->old_name);
}

static bool examine_patiently(struct import_user *u, const char *name, struct import_status *status_r)
{
	while (import_login(u)) {
		if (import_examine(&u->source, name, status_r, &u->why))
			return true;
		if (!import_back_off(u, &u->why))
			break;
	}
	return false;
}

/* Add advice to the user's WHY if the source has refused to open F. Returns false. */
static bool advise_skipping(struct import_user *u, const struct import_folder *f)
{
	const char *reason = arena_str(&u->arena, bytes_of(u->why.what));

	if (u->source.asker == NULL || u->has_given_up || f->kind == IMPORT_INBOX)
		return false;
	return fault_set(&u->why, u->why.kind, "%s; %s, or leave it out with --skip %s", reason,
	                 import_folders_is_dovecot_file(f) ? "this is probably a file of Dovecot: " STAT_DIRS_ADVICE
	                                                   : "repair the folder at the source",
	                 import_choices_quote(&u->arena, f->shown));
}

static bool examine_imap_folder(struct import_pass *p)
{
	struct import_user *u = p->user;

	if (!examine_patiently(u, p->folder->source, &p->source))
		return advise_skipping(u, p->folder);
	u->examined = p->folder->source;
	u->examined_validity = p->source.validity;
	u->waited_ms = 0;
	return true;
}

/* If that fails the connection stays closed, so that no command can reach the wrong folder. */
static bool reopen_source(struct import_user *u)
{
	struct import_status now;

	if (u->source.asker != NULL)
		return true;
	if (u->silences >= SILENCES_MAX)
		return fault_set(&u->why, FAULT_TRANSIENT, "the source has stopped responding");
	if (u->examined == NULL)
		return import_login(u);
	if (examine_patiently(u, u->examined, &now) &&
	    (now.validity == u->examined_validity ||
	     fault_set(&u->why, FAULT_TRANSIENT, "its UIDVALIDITY has changed during the import")))
		return true;
	imap_client_free(&u->source.asker);
	return false;
}

bool import_ask(struct import_user *u, import_answer_fn *answered, void *arg, struct fault *why)
{
	struct import_link *l = &u->source;
	struct buffer command = { 0 };
	bool ok;

	buffer_add(&command, buffer_bytes(&l->command));
	while (!(ok = import_link_run(l, answered, arg, why)) && import_back_off(u, why)) {
		if (!reopen_source(u)) {
			*why = u->why;
			break;
		}
		import_link_begin(l, "%.*s", BYTES_FMT(buffer_bytes(&command)));
	}
	buffer_fini(&command);
	if (ok)
		u->waited_ms = 0;
	return ok;
}

static bool field_mentions(struct bytes header, const char *name, const char *lower_case)
{
	const struct bytes body = mime_field(header, name);

	return bytes_search_lower(body, bytes_of(lower_case)) < body.n;
}

/* Exchange answers OK for an item that it cannot convert, and sends a notice of its own. That has not travelled, unlike
 * a notice that somebody has forwarded. Its subject may be translated. */
static bool is_exchange_notice(struct bytes text)
{
	const struct bytes header = mime_header_of(text);

	if (mime_field(header, "Received").p != NULL)
		return false;
	return bytes_starts_nocase(bytes_trim(mime_field(header, "Subject")),
	                           BYTES_LIT("Retrieval using the IMAP4 protocol failed")) ||
	       (field_mentions(header, "From", "microsoft exchange server") &&
	        field_mentions(header, "Subject", "imap4"));
}

static void take_fetched_body(void *arg, uint64_t number, const struct imap_value *word)
{
	struct body_fetch *f = arg;
	struct import_pass *p = f->batch->pass;
	const struct imap_value *text = imap_value_get(word->next, "BODY[]");
	struct source_message *m = map_get_u64(&p->messages,
	                                       imap_value_number(imap_value_get(word->next, "UID"), UINT32_MAX));
	int64_t date;

	(void)number;
	f->was_listed |= imap_value_is(word, "FETCH");
	if (f->batch->has_failed || m == NULL || m->is_fetched || m->flags == NULL || m->old_flags != NULL)
		return;
	if (text == NULL || text->kind != IMAP_VALUE_TEXT || text->text.n == 0)
		return;
	if (is_exchange_notice(text->text)) {
		(void)fault_set(&p->user->why, FAULT_CLIENT,
		                "Exchange cannot convert this item, and sends a notice in its place");
		import_batch_reject(f->batch, m);
	} else {
		bool has_date = imap_datetime_parse(imap_value_text(imap_value_get(word->next, "INTERNALDATE")), &date);

		import_batch_add(f->batch, m, text->text, has_date ? &date : NULL, false);
	}
	if (m->is_fetched)
		p->user->waited_ms = 0;
}

/* Send one command for those of MESSAGES that are still missing. */
static bool request_bodies(struct import_batch *b, struct source_message **messages, size_t count, struct fault *why)
{
	struct import_user *u = b->pass->user;
	struct body_fetch f = { .batch = b };
	uint64_t start_ms = clock_mono_ms();
	size_t missing = 0;
	bool ok;

	import_link_begin(&u->source, "UID FETCH");
	for (size_t i = 0; i < count; i++) {
		if (!messages[i]->is_fetched)
			buffer_addf(&u->source.command, "%c%u", missing++ == 0 ? ' ' : ',', messages[i]->uid);
	}
	buffer_add_str(&u->source.command, " (UID INTERNALDATE BODY.PEEK[])");
	b->is_blocked = false;
	ok = missing == 0 || import_link_run(&u->source, take_fetched_body, &f, why);
	if (u->source.asker != NULL)
		u->silences = 0;
	else if (clock_mono_ms() - start_ms >= (uint64_t)u->job->imap.patience_ms)
		u->silences++;
	return ok;
}

/* Ask until the source answers without throttling. REFUSAL_R explains why messages may be missing after that. False:
 * the folder cannot be continued. */
static bool fetch_bodies(struct import_batch *b, struct source_message **messages, size_t count,
                         struct fault *refusal_r)
{
	struct import_user *u = b->pass->user;

	while (!b->has_failed && reopen_source(u)) {
		if (request_bodies(b, messages, count, refusal_r))
			(void)fault_set(refusal_r, FAULT_CLIENT, "%s",
			                u->source.has_skipped ? "it is larger than maxmessagesize"
			                                      : "the source returned no content");
		else if (u->source.pause == IMPORT_THROTTLED && import_back_off(u, refusal_r))
			continue;
		if (u->has_given_up && !b->has_failed)
			u->why = *refusal_r;
		return !u->has_given_up && !b->has_failed;
	}
	return false;
}

/* A FETCH of the flags shows whether a refusal concerns the message, or whether the source is unavailable. */
static bool fetch_alone(struct import_batch *b, struct source_message *m)
{
	struct import_user *u = b->pass->user;
	struct body_fetch probe = { .batch = b };
	struct fault refusal, why;

	do {
		if (!fetch_bodies(b, &m, 1, &refusal))
			return false;
		if (m->is_fetched)
			return true;
		if (!reopen_source(u))
			return false;
		import_link_begin(&u->source, "UID FETCH %u (UID FLAGS)", m->uid);
		if (import_link_run(&u->source, take_fetched_body, &probe, &why)) {
			m->is_fetched = !probe.was_listed; /* it has been expunged */
			u->source.pause = IMPORT_NO_PAUSE;
		}
	} while (import_back_off(u, &why));
	if (u->source.pause != IMPORT_NO_PAUSE) {
		u->why = why;
		return false;
	}
	if (!m->is_fetched) {
		u->why = refusal;
		import_batch_reject(b, m);
	}
	return true;
}

static bool fetch_from_imap(struct import_batch *b)
{
	const size_t step = b->pass->user->job->rate > 0 ? LIMITED_FETCH : IMPORT_AT_A_TIME;
	struct fault ignored;

	for (size_t i = 0; i < b->wanted_count; i++) {
		const size_t left = b->wanted_count - i;

		if (i % step == 0 && !fetch_bodies(b, b->wanted + i, left < step ? left : step, &ignored))
			return false;
		if (!b->wanted[i]->is_fetched && !fetch_alone(b, b->wanted[i]))
			return false;
	}
	return true;
}

static void close_imap_source(struct import_user *u)
{
	import_link_begin(&u->source, "LOGOUT");
	(void)import_link_run(&u->source, NULL, NULL, &u->why);
	import_link_close(&u->source);
}

const struct import_source import_from_imap = {
	.check = check_imap_source,
	.origin = imap_origin,
	.open = import_login,
	.list = import_folders_list,
	.examine = examine_imap_folder,
	.scan = import_scan,
	.fetch = fetch_from_imap,
	.close = close_imap_source,
};
