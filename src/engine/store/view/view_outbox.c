/* view_outbox.c - each shared attribute is a job. */
#include "view_outbox.h"

void store_view_tally_outbox(struct store_view *v, mailbox_id_t outbox, size_t most, struct outbox_tally *t)
{
	struct view_messages messages;
	struct view_attributes jobs;
	struct attribute job;
	struct message m;

	store_view_messages(v, outbox, t->uid, &messages);
	for (; most > 0 && view_messages_next(&messages, &m); most--) {
		store_view_attributes(v, outbox, m.uid, BYTES_NONE, &jobs);
		while (view_attributes_next(&jobs, &job)) {
			if (t->jobs++ == 0)
				t->oldest = m.savedate;
		}
		view_attributes_end(&jobs);
		t->uid = m.uid + 1;
	}
	view_messages_end(&messages);
	if (most > 0)
		t->uid = 0;
}
