/* fetch_news.h - unsolicited FETCH responses for new messages (RFC 5465). On the session's loop. */
#ifndef ROOST_BACKEND_IMAP_FETCH_NEWS_H
#define ROOST_BACKEND_IMAP_FETCH_NEWS_H

#include "imap_session.h"

struct fetch_news;

/* Send the COUNT ITEMS of MSG, which has NUMBER in mailbox M, as an unsolicited response; \Seen is left alone. A
 * message that cannot be read is skipped, and items beyond imap_max_unsolicited_fetch are left out.
 *
 * False: a read is pending. *WAITING, which is NULL at first, then holds the unfinished response and borrows ITEMS. The
 * session looks for news when the read has ended; call this again then. Another MSG drops the unfinished response. */
bool fetch_news_send(struct session *s, struct fetch_news **waiting, struct store_view *v, const struct mailbox *m,
                     uint32_t number, const struct message *msg, const struct fetch_item *items, size_t count);
/* Whether the read for WAITING, which may be NULL, has yet to end. */
bool fetch_news_is_pending(const struct fetch_news *waiting);
/* Drop the unfinished response, if there is one. */
void fetch_news_free(struct fetch_news **waiting);

#endif
