/* undelete_messages.c - the running master does the work, at a request in a file (undelete.h) or by XKEPT. */
#include "undelete_messages.h"

#include <inttypes.h>
#include <stdlib.h>

#include "alloc.h"
#include "chosen_partitions.h"
#include "clock.h"
#include "imap_lex.h"
#include "location.h"
#include "masters.h"
#include "names.h"
#include "thread.h"
#include "undelete_items.h"
#include "utc.h"

#define WAIT_MS 30000

void undelete_start_message_list(struct printer *out)
{
	static const struct table_column columns[] = {
		{ .key = "uid" },      { .key = "bytes" },
		{ .key = "expunged" }, { .key = "received" },
		{ .key = "date" },     { .key = "from" },
		{ .key = "subject" },  { .key = "mailbox" },
		{ .key = "id" },       { 0 },
	};

	printer_list(out, "messages", columns);
}

void undelete_print_message(const struct expunged_message *m, struct printer *out)
{
	const struct mime_headline *h = &m->headline;
	char *id = must_printf("%" PRId64 ":%" PRIu64 ":%.*s", m->expunged, m->uid,
	                       BYTES_FMT(bytes_from(m->mailbox, names_top(m->mailbox).n)));
	char expunged[UTC_TEXT], received[UTC_TEXT], sent[UTC_TEXT];

	utc_text(m->expunged, UTC_READABLE, expunged);
	utc_text(m->received, UTC_READABLE, received);
	utc_text(h->sent, UTC_READABLE, sent);
	PRINTER_ROW(out, cell_number(m->uid), cell_number(m->size), cell_str(expunged), cell_str(received),
	            cell_str(h->sent != 0 ? sent : NULL), m->has_headline ? cell_text(h->from) : cell_str(NULL),
	            m->has_headline ? cell_text(h->subject) : cell_str(NULL), cell_text(m->mailbox), cell_str(id));
	printer_text(out, "uid %" PRIu64 " size %" PRIu64 " expunged %s received %s", m->uid, m->size, expunged,
	             received);
	if (h->sent != 0)
		printer_text(out, " date %s", sent);
	if (h->from.n > 0)
		printer_text(out, " from %.*s", BYTES_FMT(h->from));
	printer_text(out, "%s%.*s\n", h->subject.n > 0 ? " subject " : "", BYTES_FMT(h->subject));
	free(id);
}

/* FIRST and LAST are the new UIDs; both are 0 if no message was restored. */
static void print_restored(const struct expunged_wish *w, uint64_t first, uint64_t last)
{
	const uint64_t count = first == 0 ? 0 : last - first + 1;

	printer_field(w->out, "mailbox", cell_text(w->intent.name));
	printer_field(w->out, "restored", cell_number(count));
	printer_field(w->out, "first_uid", count > 0 ? cell_number(first) : cell_str(NULL));
	printer_field(w->out, "last_uid", count > 0 ? cell_number(last) : cell_str(NULL));
	printer_field(w->out, "may_have_more", cell_bool(count == UNDELETE_MOST));
	if (count == 0)
		printer_text(w->out, "no matching expunged message is available\n");
	else
		printer_text(w->out, "restored %" PRIu64 " message%s with the UIDs %" PRIu64 ":%" PRIu64 "%s\n", count,
		             count == 1 ? "" : "s", first, last,
		             count == UNDELETE_MOST ? "; there may be more: run the command again" : "");
}

static bool wait_answer(const char *dir, const char *name, struct buffer *text, struct fault *why)
{
	uint64_t end = clock_mono_ms() + WAIT_MS;

	while (!undelete_answered(dir, name, text)) {
		if (clock_mono_ms() > end)
			return undelete_give_up(dir, name)
			               ? fault_set(
						 why, FAULT_OPERATOR,
						 "%s: the backend did not pick up the request; check that it is running",
						 dir)
			               : fault_set(
						 why, FAULT_OPERATOR,
						 "%s: the backend picked up the request but did not respond; see its log",
						 dir);
		thread_sleep_us(20000);
	}
	return true;
}

/* The answer is "no TEXT", "ok TEXT", or "ok restored ... with the UIDs FIRST:LAST...". */
static bool report_answer(const struct expunged_wish *w, struct bytes answer, struct fault *why)
{
	const struct bytes mark = BYTES_LIT(" UIDs ");
	struct cursor c = cursor_of(bytes_from(answer, bytes_search(answer, mark)));
	uint64_t first = 0, last = 0;

	if (!bytes_starts(answer, BYTES_LIT("ok ")))
		return fault_set(why, FAULT_OPERATOR, "%.*s", BYTES_FMT(bytes_from(answer, 3)));
	if (cursor_take_nocase(&c, mark) && (!imap_take_number(&c, UINT32_MAX, &first, why) || !cursor_take(&c, ':') ||
	                                     !imap_take_number(&c, UINT32_MAX, &last, why)))
		return fault_set(why, FAULT_OPERATOR, "the backend's answer is malformed: %.*s", BYTES_FMT(answer));
	print_restored(w, first, last);
	if (first != 0 && undelete_is_calendar(w->intent.name))
		printer_text(
			w->out,
			"restored meetings stay cancelled for their attendees, because only an administrator's configuration can invite them again\n");
	return true;
}

static bool request_by_file(const struct expunged_wish *w, const char *dir, struct fault *why)
{
	struct buffer text = { 0 };
	char *name = NULL;
	const bool ok = undelete_ask(dir, &w->intent, &name, why) && wait_answer(dir, name, &text, why) &&
	                report_answer(w, bytes_trim(buffer_bytes(&text)), why);

	buffer_fini(&text);
	free(name);
	return ok;
}

struct local_listing {
	const struct expunged_wish *wish;
	struct store_view *view; /* of the mailbox's partition */
};

static void print_local_message(void *arg, const struct message *m, int64_t expunged_s)
{
	const struct local_listing *l = arg;
	struct expunged_message row = { .mailbox = l->wish->intent.name,
		                        .uid = m->uid,
		                        .size = m->size,
		                        .expunged = expunged_s,
		                        .received = m->internaldate };
	struct arena arena = { 0 };
	struct bytes summary;
	struct fault why;

	row.has_headline = l->wish->out->is_json && store_view_summary(l->view, m, &summary, &why) == STORE_OK &&
	                   mime_headline_read(summary, &arena, &row.headline);
	undelete_print_message(&row, l->wish->out);
	arena_fini(&arena);
}

static bool list_locally(const struct expunged_wish *w, const struct partition_options *all, size_t partition,
                         struct fault *why)
{
	enum store_result result;
	struct local_listing l = { .wish = w };
	struct store_set set;
	bool ok;

	if (!store_readers_open(&set, all, why))
		return false;
	ok = (l.view = store_view_open(set.stores[partition], why)) != NULL;
	if (ok) {
		undelete_start_message_list(w->out);
		result = undelete_list_view(l.view, w->intent.name, 0, SIZE_MAX, print_local_message, &l);
		if (result == STORE_NO_MAILBOX)
			ok = fault_set(why, FAULT_OPERATOR, "there is no mailbox %.*s", BYTES_FMT(w->intent.name));
		else if (result != STORE_OK)
			ok = fault_set(why, FAULT_OPERATOR, "%s/index: damaged; \"roost rebuild\" recreates it",
			               all->at[partition].dir);
	}
	store_view_close(&l.view);
	store_readers_close(&set);
	return ok;
}

bool undelete_messages_locally(const struct expunged_wish *w, struct fault *why)
{
	struct chosen_partitions p;
	size_t i = 0;

	if (!chosen_partitions_read(w->config, NULL, &p, why) ||
	    (p.all.count > 1 && !store_readers_find(&p.all, w->intent.name, &i, why)))
		return false;
	return w->only_lists ? list_locally(w, &p.all, i, why) : request_by_file(w, p.all.at[i].dir, why);
}

struct remote_undelete {
	const struct expunged_wish *wish;
	struct masters masters;
	struct bytes server;
	uint64_t first, last; /* of the restored messages */
	size_t count;
};

static bool list_remotely(struct remote_undelete *r, struct fault *why)
{
	struct expunged_list l = { .masters = &r->masters, .since = r->wish->intent.since };

	if (!expunged_list_add(&l, r->wish->intent.name, r->server, why))
		return false;
	if ((r->count = l.count) > 0)
		undelete_start_message_list(r->wish->out);
	for (size_t i = 0; i < l.count; i++) {
		if (r->wish->out->is_json && !expunged_list_describe(&l, i, why))
			return false;
		undelete_print_message(&l.at[i], r->wish->out);
	}
	return true;
}

/* "* XKEPT first last" */
static void read_new_uids(void *arg, const struct imap_value *word)
{
	struct remote_undelete *r = arg;
	struct bytes field[2];

	if (imap_admin_fields(word, "XKEPT", field, 2) && bytes_to_u64(field[0], UINT32_MAX, &r->first) &&
	    bytes_to_u64(field[1], UINT32_MAX, &r->last))
		r->count = r->last - r->first + 1;
}

static bool restore_remotely(struct remote_undelete *r, struct fault *why)
{
	const struct expunged_wish *w = r->wish;
	const struct bytes words[] = { BYTES_LIT("UNDELETE"), w->intent.name,
		                       bytes_of(arena_printf(&r->masters.arena, "%" PRId64, w->intent.since)),
		                       bytes_of(w->uids) };

	if (!masters_run(&r->masters, r->server, "XKEPT", words, 4, read_new_uids, r, why))
		return false;
	if (r->count > 0)
		print_restored(w, r->first, r->last);
	return true;
}

bool undelete_messages_remotely(const struct expunged_wish *w, struct fault *why)
{
	struct remote_undelete r = { .wish = w };
	struct bytes location;
	bool ok = masters_open(&r.masters, w->config, why) &&
	          masters_locate(&r.masters, w->intent.name, &location, why);

	if (ok && location.n > 0) {
		r.server = location_of(location).server;
		ok = (w->only_lists ? list_remotely(&r, why) : restore_remotely(&r, why)) ||
		     why->code == IMAP_ERROR_NONEXISTENT;
		if (!ok && imap_client_is_too_old(why))
			(void)fault_set(why, FAULT_CLIENT,
			                "%.*s is of an earlier release: to restore expunged messages, run this on its "
			                "master's host, with its configuration in -C",
			                BYTES_FMT(r.server));
	}
	masters_close(&r.masters);
	if (ok && r.first != 0 && undelete_is_calendar(w->intent.name))
		return undelete_reinvite(w->config, w->intent.name, r.first, r.last, w->out, why);
	return ok && (r.count > 0 || fault_set(why, FAULT_CLIENT, "no matching expunged message is available"));
}
