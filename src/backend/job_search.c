/* job_search.c - finds the mailboxes whose submissions, scheduling jobs or IMAP events wait, and queues them. It is a
 * visitor of the walk over the mailboxes. */
#include "background.h"
#include "event_queue.h"
#include "imap_event.h"
#include "mailbox_type.h"
#include "outbox.h"
#include "work_survey.h"

static void find_stored_jobs(struct backend *b, struct store_view *v, mailbox_id_t id, uint32_t what)
{
	struct mailbox m, home;

	if (store_view_mailbox_by_id(v, id, &m, NULL) != STORE_OK)
		return;
	if (mailbox_type_of(m.acl) == MAILBOX_JMAP_SUBMISSIONS)
		outbox_examine_submissions(b->outbox, id);
	if (names_is_moving(m.name) || names_is_deleted(m.name, NULL, NULL))
		return;
	if (m.deleted > 0 && mailbox_type_of(m.acl) == MAILBOX_CALENDAR &&
	    store_view_mailbox(v, names_above(m.name), &home, NULL) == STORE_OK)
		outbox_examine_calendars(b->outbox, home.id);
	if (store_view_has_events(v, id))
		event_queue_add(b->job_queue, id, m.name);
}

static bool has_stored_jobs(const struct survey_reader *r, const struct mailbox *m, uint32_t what)
{
	const enum mailbox_type type = mailbox_type_of(m->acl);

	return !names_is_moving(m->name) && !names_is_deleted(m->name, NULL, NULL) &&
	       ((type == MAILBOX_JMAP_SUBMISSIONS && m->exists > 0) || (type == MAILBOX_CALENDAR && m->deleted > 0) ||
	        store_view_has_events(r->view, m->id));
}

struct background_job job_search = { .name = "job-search", .visit = find_stored_jobs, .has_work = has_stored_jobs };
