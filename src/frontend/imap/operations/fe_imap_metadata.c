/* fe_imap_metadata.c - GETMETADATA, SETMETADATA, GETANNOTATION and SETANNOTATION with a pattern as their mailbox.
 *
 * The pattern is expanded in the mailbox list, a few milliseconds at a time. Each mailbox's server then receives the
 * client's command with that name. Commands that read are pipelined, and their names are collected in batches, so that
 * a client that does not read costs little. A change begins only when the rights in all mailboxes have been checked.
 *
 * The first failure ends the command: it is OK only if every mailbox was handled. */
#include <string.h>

#include "arena_grow.h"
#include "clock.h"
#include "fe_imap.h"
#include "fe_imap_operation.h"
#include "fe_imap_replies.h"
#include "imap_writer.h"
#include "location.h"
#include "metadata_pattern.h"

#define READ_BATCH_MAX 1000
#define PIPELINE_MAX 50
#define PIPELINE_BYTES_MAX (64u << 10)

struct metadata_target {
	struct bytes external, internal;
	const char *server;
};

struct metadata_walk {
	struct fe_operation operation;
	const struct grants_scope *scope; /* in the command's arena */
	struct loop_step step;
	uint64_t until_ns;  /* the end of this turn */
	struct buffer from; /* the next name to compare; empty: the first, or none is left */
	struct buffer external;
	bool has_match;

	struct arena batch; /* holds the targets */
	struct metadata_target *targets;
	size_t count, cap;
	size_t current, sent; /* the targets from CURRENT up to SENT await their answers */

	uint64_t longest;             /* value that was left out for MAXSIZE */
	const char *status, *failure; /* NULL: nothing has failed */
};

static struct metadata_walk *walk_of(const struct fe_imap *s)
{
	return LIST_OBJECT(s->cmd.operation, struct metadata_walk, operation);
}

static void walk_fini(struct fe_operation *op)
{
	struct metadata_walk *j = LIST_OBJECT(op, struct metadata_walk, operation);

	loop_step_cancel(&j->step);
	buffer_fini(&j->from);
	buffer_fini(&j->external);
	arena_fini(&j->batch);
}

static bool is_batch_full(const struct fe_imap *s)
{
	return !metadata_is_change(&s->cmd.c) && walk_of(s)->count >= READ_BATCH_MAX;
}

/* Why the command may not change one more mailbox, which has RIGHTS and ACL; NULL: it may. */
static const char *change_refusal(struct fe_imap *s, acl_rights_t rights, struct bytes acl)
{
	if (!metadata_may_change(&s->cmd.c, rights) && !fe_imap_has_unknown_groups(s, acl))
		return "[NOPERM] you may not set these entries in every mailbox that matches";
	if (walk_of(s)->count == METADATA_MAILBOXES_MAX)
		return arena_printf(&s->cmd.arena, "[LIMIT] too many mailboxes for one command (limit: %d)",
		                    METADATA_MAILBOXES_MAX);
	return NULL;
}

/* Another server can have a mailbox whose name Roost does not accept. */
static bool is_usable_name(const struct fe_imap *s, struct bytes external)
{
	struct names names = s->names;
	struct buffer internal = { 0 };
	bool is_usable;

	names.source = NULL; /* the mailbox list is being read already */
	is_usable = names_to_internal(&names, external, &internal, NULL);
	buffer_fini(&internal);
	return is_usable;
}

/* locations_each_fn */
static bool collect_target(void *arg, struct bytes name, struct bytes location, struct bytes acl)
{
	struct fe_imap *s = arg;
	struct metadata_walk *j = walk_of(s);
	const acl_rights_t rights = fe_imap_rights(s, name, acl);

	if (metadata_pattern_selects(&s->cmd.c, &s->names, name, rights, &j->external) &&
	    is_usable_name(s, buffer_bytes(&j->external))) {
		if (metadata_is_change(&s->cmd.c) && (j->failure = change_refusal(s, rights, acl)) != NULL)
			return false;
		j->targets = arena_grow(&j->batch, j->targets, j->count, &j->cap, sizeof(*j->targets));
		j->targets[j->count++] = (struct metadata_target){ arena_copy(&j->batch, buffer_bytes(&j->external)),
			                                           arena_copy(&j->batch, name),
			                                           arena_str(&j->batch, location_of(location).server) };
		j->has_match = true;
	}
	if (clock_mono_ns() < j->until_ns && !is_batch_full(s))
		return true;
	buffer_add(&j->from, name);
	buffer_add_u8(&j->from, '\0');
	return false;
}

static void end_walk(struct fe_imap *s)
{
	const struct metadata_walk *j = walk_of(s);

	if (j->failure != NULL)
		fe_imap_end(s, j->status, j->failure);
	else if (!j->has_match)
		fe_imap_end(s, "NO", "[NONEXISTENT] no such mailbox");
	else if (j->longest > 0)
		fe_imap_end(s, "OK",
		            arena_printf(&s->cmd.arena, "[METADATA LONGENTRIES %llu] done",
		                         (unsigned long long)j->longest));
	else
		fe_imap_end(s, "OK", "done");
}

static void collect_targets(void *arg);

/* Continue with the next target, or else with the next batch. */
static void ask_next_target(struct fe_imap *s)
{
	struct metadata_walk *j = walk_of(s);

	if (j->failure != NULL || (j->current == j->count && j->from.n == 0)) {
		end_walk(s);
	} else if (j->current < j->count) {
		fe_operation_ask(s, j->targets[j->current].internal, j->targets[j->current].server);
	} else {
		s->cmd.place = BYTES_NONE;
		s->cmd.link = NULL;
		arena_fini(&j->batch);
		j->targets = NULL;
		j->current = j->count = j->cap = 0;
		loop_step_queue(s->base.shard->loop, &j->step, s->user, collect_targets, s);
	}
}

static void collect_targets(void *arg)
{
	struct fe_imap *s = arg;
	struct metadata_walk *j = walk_of(s);
	struct buffer from = j->from;

	j->from = (struct buffer){ 0 };
	j->until_ns = clock_mono_ns() + loop_slice_ns();
	locations_each_within(fe_imap_locations(s), j->scope, BYTES_NONE, buffer_bytes(&from), collect_target, s);
	buffer_fini(&from);
	if (!locations_has_scope(fe_imap_locations(s), j->scope))
		fe_imap_end(s, "NO", FE_LIST_INCOMPLETE);
	else if (j->from.n > 0 && !is_batch_full(s))
		loop_step_queue(s->base.shard->loop, &j->step, s->user, collect_targets, s);
	else
		ask_next_target(s);
}

/* Whether the next target's command can follow those in OUT. */
static bool can_pipeline(struct fe_imap *s, const struct buffer *out)
{
	const struct metadata_walk *j = walk_of(s);
	char server[LOCATIONS_SERVER_MAX];

	return !metadata_is_change(&s->cmd.c) && j->sent < j->count && j->sent - j->current < PIPELINE_MAX &&
	       out->n < PIPELINE_BYTES_MAX && fe_moved_locate(s, j->targets[j->sent].internal, server) &&
	       strcmp(server, s->cmd.server) == 0;
}

static void walk_write(struct fe_imap *s, struct buffer *out)
{
	struct metadata_walk *j = walk_of(s);

	j->sent = j->current;
	do {
		buffer_addf(out, FE_TAG " %s", imap_command_name(&s->cmd.c));
		buffer_add(out, s->cmd.c.metadata->before);
		imap_write_astring(out, j->targets[j->sent++].external, true);
		buffer_add(out, s->cmd.c.metadata->after);
		buffer_add_str(out, "\r\n");
	} while (can_pipeline(s, out));
}

static bool walk_untagged(struct fe_imap *s, struct bytes response)
{
	const bool is_warning = bytes_starts_nocase(response, BYTES_LIT("* NO "));

	if (!is_warning && !bytes_starts_nocase(response, BYTES_LIT("* METADATA ")) &&
	    !bytes_starts_nocase(response, BYTES_LIT("* ANNOTATION ")))
		return false;
	if (!is_warning || walk_of(s)->current == 0) /* it is the same for every mailbox */
		fe_imap_write(s, response);
	return true;
}

static void walk_tagged(struct fe_imap *s, const struct imap_response *r)
{
	const struct bytes code = BYTES_LIT("METADATA LONGENTRIES ");
	struct metadata_walk *j = walk_of(s);
	/* The mailbox was deleted, or became unreadable, after the pattern selected it. */
	const bool is_gone = bytes_equal_str(r->code, "NONEXISTENT") ||
	                     (!metadata_is_change(&s->cmd.c) && bytes_equal_str(r->code, "NOPERM"));
	uint64_t size;

	if (!bytes_equal_nocase_str(r->word, "OK") && !is_gone && j->failure == NULL) {
		j->status = bytes_equal_nocase_str(r->word, "BAD") ? "BAD" : "NO";
		j->failure = fe_failure_text(s, r);
	}
	if (bytes_starts(r->code, code) && bytes_to_u64(bytes_from(r->code, code.n), UINT32_MAX, &size) &&
	    size > j->longest)
		j->longest = size;
	if (++j->current < j->sent)
		fe_moved_set_place(s, j->targets[j->current].internal);
	else
		ask_next_target(s);
}

static void walk_lost(struct fe_imap *s, const char *why)
{
	(void)why;
	fe_imap_end(s, "NO", "[UNAVAILABLE] a server cannot be reached now; not all mailboxes were handled");
}

/* Whether the user can see a mailbox whose name is the pattern. One that is being created or moved has no ACL, and
 * counts. */
static bool is_mailbox_name(struct fe_imap *s)
{
	const struct bytes internal = fe_internal_name(&s->names, s->cmd.c.mailbox, &s->cmd.arena);
	struct place place;

	if (internal.n == 0 || locations_find(fe_imap_locations(s), internal, &s->cmd.arena, &place) != LOCATIONS_FOUND)
		return false;
	return !place.is_active || !access_hides(s->cmd.c.verb, fe_imap_rights(s, internal, place.acl));
}

enum fe_step fe_cmd_metadata_pattern(struct fe_imap *s)
{
	static const struct fe_operation_kind kind = { .size = sizeof(struct metadata_walk),
		                                       .write = walk_write,
		                                       .untagged = walk_untagged,
		                                       .tagged = walk_tagged,
		                                       .lost = walk_lost,
		                                       .fini = walk_fini };
	struct metadata_walk *j;
	struct place place;

	if (!metadata_is_pattern(&s->cmd.c, is_mailbox_name(s)))
		return fe_to_mailbox(s);
	if (locations_has_awaited(fe_imap_locations(s)) && fe_imap_find_inbox(s, &place) == LOCATIONS_UNKNOWN)
		return fe_imap_reply(
			s, "NO",
			"[UNAVAILABLE] the mailbox list is incomplete: a server has not reported its mailboxes yet");
	j = fe_operation_begin(s, &kind);
	j->status = "NO";
	j->scope = locations_scope_of(fe_imap_locations(s), &s->names, &s->cmd.arena);
	collect_targets(s);
	return FE_WAITS;
}
