/* parcel_stream.c - each batch is read on a pool thread, once the previous one has been sent.
 *
 * A damaged message is repaired first. It is sent with its damage only if all other members have answered that they
 * have no good copy, because their copies are erased after the move. */
#include "parcel_stream.h"

#include <stdlib.h>

#include "alloc.h"
#include "answer.h"
#include "log.h"
#include "store_set.h"

/* A pool thread has it while IS_WORKING. */
struct parcel_stream {
	struct store *store;
	struct parcel_source *source;
	parcel_stream_check_fn *check;
	struct buffer parcel;
	enum parcel_next next;
	struct fault why;
	lsn_t repaired; /* the last body that was repaired */
	bool is_working, is_lost;
};

static void free_stream(void *arg)
{
	struct parcel_stream *r = arg;

	if (r->is_working)
		return; /* send_batch() frees it */
	parcel_source_free(&r->source);
	buffer_fini(&r->parcel);
	free(r);
}

static void read_batch(void *arg)
{
	struct parcel_stream *r = arg;
	struct store_view *v = store_view_open(r->store, &r->why);

	r->next = v == NULL ? PARCEL_FAILED : parcel_source_next(r->source, v, &r->parcel, &r->why);
	store_view_close(&v);
}

static void fill_batch_from_archive(void *arg)
{
	struct parcel_stream *r = arg;

	r->next = parcel_source_fill_gaps(r->source, &r->parcel, &r->why);
}

static enum cmd_step continue_stream(struct session *s, struct command *cmd);

/* The name may have bytes that a response's text cannot. */
static void announce_damage(struct session *s, struct parcel_damage d)
{
	char *name = arena_printf(&s->cmd->arena, "%.*s", BYTES_FMT(d.mailbox));

	log_event(LOG_ERROR, "backend.move.damaged", LOG_BYTES("mbox", d.mailbox), LOG_U64("uid", d.uid));
	for (char *c = name; *c != '\0'; c++)
		*c = (unsigned char)*c < ' ' ? '?' : *c;
	session_write_str(s, arena_printf(&s->cmd->arena, "* XCARRY DAMAGED %s UID %u\r\n", name, d.uid));
}

/* client_told_fn. */
static void batch_repair_ended(struct client *c, bool is_repaired, void *arg)
{
	struct parcel_stream *r = arg;
	struct session *s = (struct session *)c;
	const struct parcel_damage d = parcel_source_damage(r->source);

	r->is_working = false;
	if (c == NULL || s->cmd == NULL) {
		free_stream(r);
		return;
	}
	if (r->is_lost) {
		announce_damage(s, d);
		parcel_source_accept_damage(r->source);
	}
	if (r->is_lost || (is_repaired && d.body != r->repaired)) {
		r->repaired = d.body;
		session_resume(s, continue_stream(s, s->cmd));
		return;
	}
	session_resume(
		s,
		answer_no(
			s->cmd, "CANNOT",
			arena_printf(
				&s->cmd->arena,
				"%.*s UID %u is damaged, and another member may have a good copy: start all members, even with empty disks, or fail over",
				BYTES_FMT(d.mailbox), d.uid)));
}

static void repair_batch(struct session *s, struct parcel_stream *r)
{
	const struct store_set *stores = s->backend->stores;
	size_t partition = 0;

	while (stores->stores[partition] != r->store)
		partition++;
	r->is_working = true;
	client_repair_or_confirm(&s->client, tagged(partition, parcel_source_damage(r->source).body), &r->is_lost,
	                         batch_repair_ended, r);
}

static void send_batch(struct client *c, void *arg)
{
	struct parcel_stream *r = arg;
	struct session *s = (struct session *)c;

	r->is_working = false;
	if (c == NULL || s->cmd == NULL) {
		free_stream(r);
	} else if (r->next == PARCEL_FAILED) {
		session_resume(s, answer_fault(s, s->cmd, &r->why));
	} else if (r->next == PARCEL_NOT_ARCHIVED) {
		session_resume(s, answer_no(s->cmd, "CANNOT", arena_str(&s->cmd->arena, bytes_of(r->why.what))));
	} else if (r->next == PARCEL_DAMAGED) {
		repair_batch(s, r);
	} else if (r->next == PARCEL_END) {
		session_resume(s, answer_ok(s->cmd, "that is all now"));
	} else if (parcel_source_has_gaps(r->source)) {
		r->is_working = true;
		(void)client_read_archive(c, fill_batch_from_archive, send_batch, r);
	} else {
		session_write_str(s, arena_printf(&s->cmd->arena, "* XCARRY {%zu}\r\n", r->parcel.n));
		conn_write_lent(c->conn, buffer_bytes(&r->parcel), free, r->parcel.p);
		r->parcel = (struct buffer){ 0 };
		session_write_str(s, "\r\n");
		s->cmd->resume = continue_stream;
		session_resume(s, CMD_WANT_OUTPUT);
	}
}

static enum cmd_step continue_stream(struct session *s, struct command *cmd)
{
	struct parcel_stream *r = cmd->state;

	if (!r->check(s, cmd))
		return CMD_DONE;
	r->is_working = true;
	(void)client_read(&s->client, read_batch, send_batch, r);
	return CMD_WANT_COMMIT;
}

enum cmd_step parcel_stream_start(struct session *s, struct command *cmd, struct store *store,
                                  struct parcel_source *source, parcel_stream_check_fn *check)
{
	struct parcel_stream *r = must_alloc(sizeof(*r));

	*r = (struct parcel_stream){ .store = store, .source = source, .check = check };
	cmd->state = r;
	arena_on_free(&cmd->arena, free_stream, r);
	return continue_stream(s, cmd);
}

bool parcel_stream_check_target(struct session *s, struct command *cmd, struct store *store,
                                const struct parcel_tree *tree)
{
	struct fault why;
	struct store_view *v = store_view_open(store, &why);
	const bool fits = v != NULL && parcel_fits_target(v, tree, &why);

	if (v == NULL)
		(void)answer_fault(s, cmd, &why);
	else if (!fits)
		(void)answer_no(cmd, "CANNOT", arena_str(&cmd->arena, bytes_of(why.what)));
	store_view_close(&v);
	return fits;
}
