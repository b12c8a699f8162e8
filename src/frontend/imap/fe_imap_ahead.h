/* fe_imap_ahead.h - APPENDs that a client pipelines go to the server while the one before waits for its answer, so that
 * they share commits there. Private to frontend/imap/.
 *
 * The oldest is the command at hand. The others queue behind it and share its fate: they are sent wherever it is sent,
 * again if it is, and given up if it is. So nothing else in a session has to know of them. */
#ifndef ROOST_FRONTEND_IMAP_FE_IMAP_AHEAD_H
#define ROOST_FRONTEND_IMAP_FE_IMAP_AHEAD_H

struct fe_imap;
struct imap_link;

/* Queue and send the next command of the client's input, if it may follow the command at hand. False: it is not
 * complete, or has to wait; the input is unchanged. */
bool fe_ahead_read(struct fe_imap *s);
/* The command at hand has just been sent: send the queue behind it. */
void fe_ahead_send(struct fe_imap *s);
/* The client has L's answer to the command at hand: the oldest of the queue takes its place. False: there is none, and
 * nothing has changed. */
bool fe_ahead_advance(struct fe_imap *s, struct imap_link *l);
/* The command at hand has ended without its server's answer: tell the client that the queue's outcome is not known. */
void fe_ahead_give_up(struct fe_imap *s);
/* The session ends. */
void fe_ahead_free(struct fe_imap *s);

#endif
