/* fe_imap_replace.c - REPLACE (RFC 8508) whose mailbox is on another server than the selected one: the message is
 * appended there, and when that is committed the old one is marked deleted and expunged here.
 *
 * Story: UID FETCH or FETCH (UID) of the message, APPEND there, UID STORE +FLAGS.SILENT (\Deleted) and UID EXPUNGE
 * here. If the old message cannot be marked, the new one is removed again. After a later failure both remain and the
 * client gets NO with APPENDUID: the old message never goes without the new one. */
#include <stdio.h>
#include <string.h>

#include "fe_imap.h"
#include "fe_imap_command.h"
#include "fe_imap_link.h"
#include "fe_imap_operation.h"
#include "fe_imap_replies.h"
#include "fe_imap_retract.h"
#include "imap_writer.h"

enum replace_step { REPLACE_FIND, REPLACE_APPEND, REPLACE_STORE, REPLACE_EXPUNGE };

struct replace {
	struct fe_operation operation;
	enum replace_step step;
	struct fe_copies *copies;
	bool may_be_marked; /* the old message: the new one must stay */
	uint32_t uid;       /* 0: not known yet */
	struct bytes code;  /* "APPENDUID 1 2", in the command's arena; empty: the server did not say */
};

static struct replace *replace_of(const struct fe_imap *s)
{
	return LIST_OBJECT(s->cmd.operation, struct replace, operation);
}

static void begin_replace_step(struct fe_imap *s, enum replace_step step)
{
	struct replace *j = replace_of(s);

	j->step = step;
	if (step == REPLACE_APPEND)
		fe_operation_ask(s, j->copies->internal, j->copies->server);
	else
		fe_operation_ask_selected(s);
}

static void replace_write(struct fe_imap *s, struct buffer *out)
{
	struct replace *j = replace_of(s);

	buffer_add_str(out, FE_TAG " ");
	switch (j->step) {
	case REPLACE_FIND:
		buffer_add_str(out, s->cmd.c.is_uid ? "UID FETCH " : "FETCH ");
		if (s->cmd.c.set.ranges[0].first == SEQ_STAR)
			buffer_add_u8(out, '*');
		else
			buffer_add_u64(out, s->cmd.c.set.ranges[0].first);
		buffer_add_str(out, " (UID)\r\n");
		break;
	case REPLACE_APPEND:
		j->operation.adds_messages = true;
		buffer_add_str(out, "APPEND ");
		imap_write_astring(out, s->cmd.c.mailbox, true);
		buffer_add_u8(out, ' ');
		buffer_add(out, s->cmd.c.message_text);
		buffer_add_str(out, "\r\n");
		break;
	case REPLACE_STORE:
		j->may_be_marked = true;
		j->operation.cause = "NONE";
		buffer_addf(out, "UID STORE %u +FLAGS.SILENT (\\Deleted)\r\n", j->uid);
		break;
	case REPLACE_EXPUNGE:
		buffer_addf(out, "UID EXPUNGE %u\r\n", j->uid);
		break;
	}
}

/* What a server said as the end of a step that failed. */
static void replace_refused(struct fe_imap *s, const struct imap_response *r)
{
	struct replace *j = replace_of(s);
	const char *text = fe_failure_text(s, r);

	if (j->step == REPLACE_STORE && s->cmd.losses == 0 && j->copies->count > 0) {
		fe_retract_and_fail(s, j->copies, "NO", text);
		return;
	}
	if (j->step == REPLACE_STORE || j->step == REPLACE_EXPUNGE)
		text = arena_printf(&s->cmd.arena, "[%.*s] the new message is kept, and so is the old one: %.200s",
		                    BYTES_FMT(j->code.n > 0 ? j->code : BYTES_LIT("CANNOT")), text);
	fe_imap_end(s, bytes_equal_nocase_str(r->word, "BAD") ? "BAD" : "NO", text);
}

static void replace_tagged(struct fe_imap *s, const struct imap_response *r)
{
	struct replace *j = replace_of(s);

	if (!bytes_equal_nocase_str(r->word, "OK")) {
		replace_refused(s, r);
		return;
	}
	switch (j->step) {
	case REPLACE_FIND:
		if (j->uid == 0)
			fe_imap_end(s, "NO", "there is no such message to replace");
		else
			begin_replace_step(s, REPLACE_APPEND);
		return;
	case REPLACE_APPEND:
		if (bytes_starts_nocase(r->code, BYTES_LIT("APPENDUID "))) {
			j->code = arena_copy(&s->cmd.arena, bytes_sub(r->code, 0, 60));
			(void)fe_copies_add(s, j->copies, bytes_from(j->code, bytes_find(j->code, ' ') + 1));
		}
		begin_replace_step(s, REPLACE_STORE);
		return;
	case REPLACE_STORE:
		if (j->code.n > 0)
			fe_imap_say(s, "* OK [%.*s] the replacement is kept", BYTES_FMT(j->code));
		begin_replace_step(s, REPLACE_EXPUNGE);
		return;
	case REPLACE_EXPUNGE:
		fe_imap_end(s, "OK",
		            bytes_starts_nocase(r->code, BYTES_LIT("HIGHESTMODSEQ "))
		                    ? arena_printf(&s->cmd.arena, "[%.*s] replaced",
		                                   BYTES_FMT(bytes_sub(r->code, 0, 40)))
		                    : "replaced");
		return;
	}
}

static bool replace_untagged(struct fe_imap *s, struct bytes response)
{
	struct replace *j = replace_of(s);

	return j->step == REPLACE_FIND && fe_take_uid(response, &j->uid);
}

static void replace_lost(struct fe_imap *s, const char *why)
{
	const struct replace *j = replace_of(s);

	(void)why;
	if (j->may_be_marked || j->operation.adds_messages || (j->step == REPLACE_STORE && j->copies->count == 0))
		fe_imap_end(s, "NO", "[UNAVAILABLE] a server was lost; the new message may be kept beside the old one");
	else
		fe_retract_and_fail(s, j->copies, "NO", "[UNAVAILABLE] a server was lost");
}

static const struct fe_operation_kind replace_kind = { .size = sizeof(struct replace),
	                                               .outlives_client = true,
	                                               .write = replace_write,
	                                               .untagged = replace_untagged,
	                                               .tagged = replace_tagged,
	                                               .lost = replace_lost };

void fe_replace_begin(struct fe_imap *s, struct bytes target, const char *target_server)
{
	struct replace *j = fe_operation_begin(s, &replace_kind);

	j->copies = fe_copies_new(s, s->cmd.c.mailbox, target, target_server);
	begin_replace_step(s, REPLACE_FIND);
}
