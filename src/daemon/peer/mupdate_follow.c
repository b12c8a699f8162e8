/* mupdate_follow.c - what the server says unasked: the update stream and the extension's pushes. */
#include "complaint_line.h"
#include "mupdate_client_private.h"

#define POSITION_MAX 256

static void begin_list(struct mupdate_client *c)
{
	c->is_listing = true;
	c->o.events->on_list_begin(c->o.arg);
}

void client_follow(struct mupdate_client *c)
{
	struct buffer out = { 0 };

	if (c->offers_resume) {
		buffer_add_str(&out, CLIENT_UPDATE_TAG " XUPDATE");
		mupdate_add_string(&out, c->o.events->position(c->o.arg));
	} else {
		buffer_add_str(&out, CLIENT_UPDATE_TAG " UPDATE");
		begin_list(c);
	}
	buffer_add_str(&out, "\r\n");
	conn_write(c->conn, buffer_bytes(&out));
	buffer_fini(&out);
}

void client_update_line(struct mupdate_client *c, const struct mupdate_line *line)
{
	const struct mupdate_client_events *e = c->o.events;

	if (e->on_record == NULL) {
		client_fail(c, "an update stream that was not asked for");
	} else if (bytes_equal_str(line->word, "MAILBOX") && line->count == 3) {
		e->on_record(c->o.arg, line->args[0], line->args[1], true, line->args[2]);
	} else if (bytes_equal_str(line->word, "RESERVE") && line->count == 2) {
		e->on_record(c->o.arg, line->args[0], line->args[1], false, BYTES_NONE);
	} else if (bytes_equal_str(line->word, "DELETE") && line->count == 1) {
		e->on_deleted(c->o.arg, line->args[0]);
	} else if (!c->o.is_follower) {
		if (!bytes_equal_str(line->word, "OK"))
			client_fail(c, "XCHANGES was answered with %.*s", BYTES_FMT(line->word));
	} else if (bytes_equal_str(line->word, "XPOSITION") && line->count == 1 && !c->is_listing) {
		e->on_position(c->o.arg, line->args[0].n <= POSITION_MAX ? line->args[0] : BYTES_NONE);
	} else if (bytes_equal_str(line->word, "XLIST") && c->offers_resume) {
		begin_list(c);
	} else if (bytes_equal_str(line->word, "OK") && c->is_listing) {
		c->is_listing = false;
		e->on_list_end(c->o.arg);
	} else if (bytes_equal_str(line->word, "OK") && c->offers_resume) {
		e->on_caught_up(c->o.arg);
	} else {
		client_fail(c, "not of an update stream: %.*s", BYTES_FMT(line->word));
	}
}

static void told_node(struct mupdate_client *c, const struct node_line *n)
{
	if (c->level < 2) {
		buffer_clear(&c->told_names);
		buffer_add(&c->told_names, n->server);
		buffer_add(&c->told_names, n->name);
		c->told = *n;
		c->told.server = bytes_sub(buffer_bytes(&c->told_names), 0, n->server.n);
		c->told.name = bytes_from(buffer_bytes(&c->told_names), n->server.n);
	}
	roster_note_node(c->o.roster, n);
	if (c->o.events->on_node != NULL)
		c->o.events->on_node(c->o.arg, n);
}

/* It belongs to the line before it. */
static void told_pop3(struct mupdate_client *c, struct bytes server, struct bytes name, struct bytes address)
{
	if (c->told_names.n == 0 || !bytes_equal(server, c->told.server) || !bytes_equal(name, c->told.name) ||
	    !services_set(&c->told.at, SERVICE_POP3, address))
		return;
	roster_note_node(c->o.roster, &c->told);
	if (c->o.events->on_node != NULL)
		c->o.events->on_node(c->o.arg, &c->told);
}

/* XUSER id from to options missing down */
static void told_job(struct mupdate_client *c, const struct bytes a[6])
{
	const struct user_job_line job = { .kind = a[2].n > 0 ? USER_JOB_RENAME : USER_JOB_DELETE,
		                           .id = a[0],
		                           .from = a[1],
		                           .to = a[2],
		                           .options = a[3],
		                           .missing = a[4],
		                           .down = a[5] };

	if (c->o.events->on_user_job != NULL)
		c->o.events->on_user_job(c->o.arg, &job);
}

/* XUSERMOVE id from source target options missing down attempt moved copied total note */
static void told_move(struct mupdate_client *c, const struct bytes a[12])
{
	struct user_job_line job = { .kind = USER_JOB_MOVE,
		                     .id = a[0],
		                     .from = a[1],
		                     .to = a[1],
		                     .source = a[2],
		                     .target = a[3],
		                     .options = a[4],
		                     .missing = a[5],
		                     .down = a[6],
		                     .is_moved = bytes_equal_str(a[8], "1"),
		                     .note = a[11] };

	if (!bytes_to_u64(a[7], UINT64_MAX, &job.attempt) || !bytes_to_u64(a[9], UINT64_MAX, &job.copied) ||
	    !bytes_to_u64(a[10], UINT64_MAX, &job.total))
		client_fail(c, "a number of a move is none");
	else if (c->o.events->on_user_job != NULL)
		c->o.events->on_user_job(c->o.arg, &job);
}

void client_pushed_line(struct mupdate_client *c, const struct mupdate_line *line)
{
	const struct mupdate_client_events *e = c->o.events;
	const struct bytes *a = line->args;
	struct node_line node;
	uint64_t epoch;

	if (bytes_equal_str(line->word, "XSERVER") && line->count == 4) {
		if (!bytes_to_u64(a[1], UINT64_MAX, &epoch)) {
			client_fail(c, "an epoch is not a number");
			return;
		}
		known_epochs_set(&c->epochs, a[0], epoch);
		if (e->on_server != NULL)
			e->on_server(c->o.arg, a[0], epoch, a[2], a[3]);
		/* Afterwards, so that a member's status shows a hand-over before its roster names it as the master. */
		roster_note_term(c->o.roster, a[0], epoch, a[2], a[3]);
	} else if (node_line_read(line, &node)) {
		told_node(c, &node);
	} else if (bytes_equal_str(line->word, "XPOP3") && line->count == 3) {
		told_pop3(c, a[0], a[1], a[2]);
	} else if (bytes_equal_str(line->word, "XFORGET") && line->count == 1) {
		roster_forget_frontend(c->o.roster, a[0]);
	} else if (bytes_equal_str(line->word, "XDIRECTORY") && line->count == 1) {
		roster_note_directory(c->o.roster, a[0]);
	} else if (bytes_equal_str(line->word, "XAWAITED") && line->count == 1) {
		roster_note_awaited(c->o.roster, a[0]);
		if (e->on_awaited != NULL)
			e->on_awaited(c->o.arg, a[0]);
	} else if (bytes_equal_str(line->word, "XUSER") && line->count == 6) {
		told_job(c, a);
	} else if (bytes_equal_str(line->word, "XUSERMOVE") && line->count == 12) {
		told_move(c, a);
	} else if (bytes_equal_str(line->word, "XUSERS") && line->count == 0) {
		if (e->on_user_jobs != NULL)
			e->on_user_jobs(c->o.arg);
	} else if (bytes_equal_str(line->word, "XPROMOTE") && line->count == 2) {
		if (e->on_promote != NULL)
			e->on_promote(c->o.arg, a[0], a[1]);
	} else if (bytes_equal_str(line->word, "XUNSERVED") || bytes_equal_str(line->word, "XVOTE")) {
		struct complaint complaint;

		if (e->on_complaint != NULL && complaint_read(line, &complaint) && complaint.frontends > 0)
			e->on_complaint(c->o.arg, &complaint);
	} else if (bytes_starts(line->word, BYTES_LIT("XREG")) && line->count == 1) {
		if (e->on_registry != NULL)
			e->on_registry(c->o.arg, line->word, a[0]);
	} else if (bytes_equal_str(line->word, "XALIVE")) {
		/* Another process claims to be this one. Whatever is said now shows that we live. */
		(void)mupdate_client_send(c, "NOOP", NULL, 0, NULL, NULL, NULL);
	}
	/* "* BYE" and what later versions may say: the close, if any, follows. */
}
