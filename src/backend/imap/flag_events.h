/* flag_events.h - the log events of a change of flags, divided as RFC 5423 divides them. */
#ifndef ROOST_BACKEND_IMAP_FLAG_EVENTS_H
#define ROOST_BACKEND_IMAP_FLAG_EVENTS_H

struct mail_result;
struct session;

/* Logs nothing unless R has changed flags in the selected mailbox. */
void flag_events_log(struct session *s, const struct mail_result *r);

#endif
