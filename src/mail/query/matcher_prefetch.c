/* matcher_prefetch.c - a search may need the summaries of all messages, or only of the few that the search index has
 * proposed. So the range that is probed doubles while the candidates are neighbours, and is one message otherwise. */
#include "matcher_private.h"

#define MAX_SUMMARY_RANGE 2048u /* UIDs */
#define NEIGHBOUR_GAP 8u

static struct uid_range uids_from(uint32_t uid, uint32_t count)
{
	return (struct uid_range){ uid, UINT32_MAX - uid < count ? UINT32_MAX : uid + count - 1 };
}

bool matcher_has_summary(struct matcher *m)
{
	const mailbox_id_t mailbox = m->candidate->mailbox->id;
	const uint32_t uid = m->candidate->message->uid;
	const bool is_ahead = mailbox == m->prefetched_mailbox && uid >= m->prefetched.first;
	struct prefetch p = { .view = m->candidate->view };
	uint32_t count = 1;

	if (m->stop != MATCH_NO || !m->loads_summaries || (is_ahead && uid <= m->prefetched.last))
		return m->stop == MATCH_NO;
	if (is_ahead && uid - m->prefetched.last <= NEIGHBOUR_GAP)
		count = 2 * (m->prefetched.last - m->prefetched.first + 1);
	count = count < MAX_SUMMARY_RANGE ? count : MAX_SUMMARY_RANGE;
	(void)prefetch_messages(&p, mailbox, uids_from(uid, count), PREFETCH_SUMMARIES);
	/* If the disk is needed anyway, one large read is cheaper than many small ones. */
	if (count > 1 && !prefetch_is_complete(&p))
		(void)prefetch_messages(&p, mailbox, uids_from(uid, MAX_SUMMARY_RANGE), PREFETCH_SUMMARIES);
	if (prefetcher_wait(&m->prefetcher, &p)) {
		m->stop = MATCH_WAITS;
		return false;
	}
	m->prefetched_mailbox = mailbox;
	m->prefetched = uids_from(uid, count);
	return true;
}
