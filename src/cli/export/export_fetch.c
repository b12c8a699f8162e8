/* export_fetch.c - first the UIDs, then the messages in runs. A large message ends its run, and the rest of it is
 * fetched piece by piece. */
#include "export_fetch.h"

#include <inttypes.h>
#include <stdlib.h>

#include "alloc.h"
#include "imap_date.h"
#include "imap_lex.h"
#include "imap_writer.h"

#define FETCH_PIECE (1u << 20)
#define FETCH_RUN 1000 /* no MESSAGELIMIT is lower (RFC 9738) */

struct fetching {
	struct export_files *files;
	struct imap_client *asker;
	uint64_t exists, uidvalidity, uidnext;
	struct buffer flags;
	struct buffer run_ends; /* UIDs, u32le */
	size_t in_run;
	uint64_t uid, size, offset; /* of the message at hand */
};

struct fetched {
	struct export_message m;
	struct bytes body; /* p is NULL: none came */
	bool has_size;
};

static bool take_flag_list(struct cursor *c, struct bytes *words_r)
{
	return cursor_take(c, '(') && cursor_bytes(c, bytes_find(cursor_rest(c), ')'), words_r) && cursor_take(c, ')');
}

static bool take_fetch_item(struct cursor *c, struct arena *a, struct fetched *f)
{
	struct bytes name, text;
	struct fault why;

	if (!cursor_bytes(c, bytes_find(cursor_rest(c), ' '), &name) || !cursor_take(c, ' '))
		return false;
	if (bytes_equal_str(name, "UID"))
		return imap_take_number(c, UINT32_MAX, &f->m.uid, &why);
	if (bytes_equal_str(name, "RFC822.SIZE"))
		return f->has_size = imap_take_number(c, UINT32_MAX, &f->m.size, &why);
	if (bytes_equal_str(name, "INTERNALDATE"))
		return imap_take_string(c, a, &text, &why) && imap_datetime_parse(text, &f->m.date);
	if (bytes_starts(name, BYTES_LIT("BODY[]")))
		return imap_take_nstring(c, a, &f->body, &why);
	return take_flag_list(c, bytes_equal_str(name, "FLAGS") ? &f->m.flags : &text);
}

/* False: LINE is something else, or there is a failure. */
static bool read_fetched(struct fetching *g, struct bytes line, struct arena *a, struct fetched *f)
{
	struct cursor c = cursor_of(bytes_from(line, 2));
	struct fault why;
	uint64_t number;

	*f = (struct fetched){ .m.folder_flags = buffer_bytes(&g->flags) };
	if (!export_is_ok(g->files) || !imap_take_number(&c, UINT32_MAX, &number, &why) ||
	    !cursor_take_nocase(&c, BYTES_LIT(" FETCH (")))
		return false;
	do {
		if (!take_fetch_item(&c, a, f))
			return fault_set(&g->files->why, FAULT_OPERATOR,
			                 "the response for message %" PRIu64 " cannot be read", number);
	} while (cursor_take(&c, ' '));
	return true;
}

static void note_examined(void *arg, struct bytes line)
{
	struct fetching *g = arg;
	struct cursor c = cursor_of(bytes_from(line, 2));
	struct bytes flags;
	struct fault why;

	if (cursor_take_nocase(&c, BYTES_LIT("OK [UIDVALIDITY ")))
		(void)imap_take_number(&c, UINT32_MAX, &g->uidvalidity, &why);
	else if (cursor_take_nocase(&c, BYTES_LIT("OK [UIDNEXT ")))
		(void)imap_take_number(&c, UINT32_MAX, &g->uidnext, &why);
	else if (cursor_take_nocase(&c, BYTES_LIT("FLAGS ")) && take_flag_list(&c, &flags))
		buffer_add(&g->flags, flags);
	else if (bytes_ends(line, BYTES_LIT(" EXISTS")))
		(void)imap_take_number(&c, UINT32_MAX, &g->exists, &why);
}

static void note_run_end(void *arg, struct bytes line)
{
	struct fetching *g = arg;
	struct arena a = { 0 };
	struct fetched f;

	if (read_fetched(g, line, &a, &f) && f.has_size && (++g->in_run == FETCH_RUN || f.m.size > FETCH_PIECE)) {
		buffer_add_u32le(&g->run_ends, (uint32_t)f.m.uid);
		g->in_run = 0;
	}
	arena_fini(&a);
}

static void write_fetched(struct fetching *g, const struct fetched *f)
{
	if (f->has_size && g->offset == g->size) {
		g->uid = f->m.uid;
		g->size = f->m.size;
		g->offset = 0;
		export_message_begin(g->files, &f->m);
	}
	if (f->m.uid != g->uid || f->body.n > g->size - g->offset) {
		(void)fault_set(&g->files->why, FAULT_OPERATOR,
		                "UID %" PRIu64 " does not have the size that the server reported", g->uid);
		return;
	}
	g->offset += f->body.n;
	export_message_add(g->files, f->body, g->offset == g->size);
}

static void note_fetched(void *arg, struct bytes line)
{
	struct arena a = { 0 };
	struct fetched f;

	if (read_fetched(arg, line, &a, &f) && f.body.p != NULL)
		write_fetched(arg, &f);
	arena_fini(&a);
}

static void note_refusal(struct fetching *g, const struct fault *why)
{
	g->files->why = *why;
	if (why->code == IMAP_ERROR_SERVER_BUG)
		(void)fault_context(&g->files->why, "a message may be damaged (`roost verify` on its server names it)");
}

/* COMMAND is given. */
static bool ask_to_fetch(struct fetching *g, imap_untagged_fn *fn, char *command)
{
	struct fault why;

	if (export_is_ok(g->files) && !imap_client_run(g->asker, bytes_of(command), fn, g, &why) &&
	    export_is_ok(g->files) && why.code != IMAP_ERROR_EXPUNGE_ISSUED)
		note_refusal(g, &why);
	free(command);
	return export_is_ok(g->files);
}

static void fetch_run(struct fetching *g, uint64_t first, uint64_t last)
{
	bool ok = ask_to_fetch(g, note_fetched,
	                       must_printf("UID FETCH %" PRIu64 ":%" PRIu64
	                                   " (FLAGS INTERNALDATE RFC822.SIZE BODY.PEEK[]<0.%u>)",
	                                   first, last, FETCH_PIECE));

	while (ok && g->offset < g->size) {
		const uint64_t before = g->offset;

		ok = ask_to_fetch(g, note_fetched,
		                  must_printf("UID FETCH %" PRIu64 " BODY.PEEK[]<%" PRIu64 ".%u>", g->uid, before,
		                              FETCH_PIECE));
		if (ok && g->offset == before)
			ok = fault_set(&g->files->why, FAULT_TRANSIENT,
			               "UID %" PRIu64 " was expunged while it was read: export again", g->uid);
	}
}

static void fetch_runs(struct fetching *g)
{
	uint64_t first = 1;
	struct cursor ends;
	uint32_t last;

	for (uint64_t n = 0; n < g->exists; n += FETCH_RUN)
		(void)ask_to_fetch(g, note_run_end,
		                   must_printf("FETCH %" PRIu64 ":%" PRIu64 " (UID RFC822.SIZE)", n + 1,
		                               g->exists - n < FETCH_RUN ? g->exists : n + FETCH_RUN));
	for (ends = cursor_of(buffer_bytes(&g->run_ends)); cursor_u32le(&ends, &last); first = (uint64_t)last + 1)
		fetch_run(g, first, last);
	if (g->in_run > 0)
		fetch_run(g, first, g->uidnext - 1);
}

void export_fetch(struct export_files *x, struct imap_client *asker, struct bytes mailbox, const char *name)
{
	struct fetching g = { .files = x, .asker = asker };
	struct buffer command = { 0 };

	buffer_add_str(&command, "EXAMINE ");
	imap_write_string(&command, mailbox, true);
	if (ask_to_fetch(&g, note_examined, bytes_to_str(buffer_bytes(&command)))) {
		export_folder_begin(x, name, g.uidvalidity, g.uidnext);
		fetch_runs(&g);
		export_folder_end(x);
	}
	if (!export_is_ok(x))
		(void)fault_context(&x->why, "%.*s", BYTES_FMT(bytes_sub(mailbox, 0, 100)));
	buffer_fini(&command);
	buffer_fini(&g.flags);
	buffer_fini(&g.run_ends);
}
