/* fe_imap_outcome.c - enters the commands that a session sends to servers in the table of outcomes. */
#include "fe_imap.h"
#include "fe_imap_link.h"
#include "fe_imap_operation.h"
#include "outcomes.h"
#include "reply_outcome.h"

static bool is_bulk_command(enum imap_verb verb)
{
	switch (verb) {
	case IMAP_SEARCH:
	case IMAP_ESEARCH:
	case IMAP_SORT:
	case IMAP_THREAD:
	case IMAP_COPY:
	case IMAP_MOVE:
	case IMAP_EXPUNGE:
	case IMAP_CLOSE:
	case IMAP_RENAME:
	case IMAP_DELETE:
		return true;
	default:
		return false;
	}
}

static bool stores_mail(enum imap_verb verb)
{
	return verb == IMAP_APPEND || verb == IMAP_REPLACE || verb == IMAP_COPY;
}

/* A link is not read while the client is behind. */
static enum request_wait imap_command_waits_for(const struct timed_request *r)
{
	const struct fe_imap *s = LIST_OBJECT(r, const struct fe_imap, request);

	if (s->cmd.link != NULL && cause_excuses_wait(&s->cmd.link->base.report))
		return REQUEST_EXCUSED;
	return s->is_leaving || s->orphan != NULL || s->output.is_awaited || conn_pending(s->conn) > 0 ? REQUEST_EXCUSED
	                                                                                               : REQUEST_WAITS;
}

/* An administrator's commands, such as XFER, may take any time. */
void fe_imap_outcome_begin(struct fe_imap *s)
{
	const struct outcome_event event = { .user = map_hash(bytes_of(s->user)),
		                             .kind = (uint16_t)s->cmd.c.verb,
		                             .is_bulk = is_bulk_command(s->cmd.c.verb),
		                             .is_write = stores_mail(s->cmd.c.verb) };

	if (s->is_admin)
		return;
	s->request.waits_for = imap_command_waits_for;
	timed_request_begin(&s->request, outcomes_row(fe_imap_frontend(s)->outcomes, s->cmd.server, TRAFFIC_IMAP),
	                    event, s->cmd.raw.n + (s->cmd.operation != NULL ? s->cmd.operation->held : 0));
}

void fe_imap_outcome_note(struct fe_imap *s, const struct imap_response *r)
{
	if (r == NULL || (r->is_untagged && !bytes_starts_nocase(r->code, BYTES_LIT("INPROGRESS ")))) {
		timed_request_progress(&s->request);
	} else if (r->is_untagged) {
		/* A timer repeats the last report while a command hangs. */
		const uint64_t report = map_hash(r->code);

		if (s->cmd.progress_report != 0 && report != s->cmd.progress_report)
			timed_request_progress(&s->request);
		s->cmd.progress_report = report;
	} else if (r->is_continuation) {
		timed_request_end(&s->request, OUTCOME_SERVED, BYTES_NONE); /* IDLE has begun */
	} else if (bytes_starts(r->code, BYTES_LIT("XNOTMASTER"))) {
		timed_request_refused(&s->request, outcome_of_temporary_error(&s->cmd.link->base.report, r->text));
	} else {
		timed_request_end(&s->request, outcome_of_imap(&s->cmd.link->base.report, r), r->rest);
	}
}
