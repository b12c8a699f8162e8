/* mailbox_list.h - the directory's list of this server's mailboxes is kept as it is here. On the member's loop. */
#ifndef ROOST_MEMBER_MAILBOX_LIST_H
#define ROOST_MEMBER_MAILBOX_LIST_H

#include "mupdate_client.h"

struct local_member;
struct writer;

void mailbox_list_open(struct local_member *m);
void mailbox_list_free(struct local_member *m);
void mailbox_list_tick(struct local_member *m);
/* Ask for the contested names after the shortest pause. */
void mailbox_list_retry_soon(struct local_member *m);

/* Whether the directory has this member on record as the master; its list is compared with ours once it does. */
void mailbox_list_named(struct local_member *m, bool is_named);
bool mailbox_list_is_named(const struct local_member *m);
/* Serving began, or the directory came (back): see whether its list is ours. */
void mailbox_list_compare(struct local_member *m);
/* The directory tells of a job; these were all. What has moved from or to here is left as it is until both servers have
 * done their part. */
void mailbox_list_told_job(struct local_member *m, const struct user_job_line *job);
void mailbox_list_told_jobs(struct local_member *m);
/* A new connection to the directory begins with the list of its jobs. */
void mailbox_list_expect_jobs(struct local_member *m);
/* Whether the mailbox NAME is in a tree that moves from or to here. Any thread. */
bool mailbox_list_is_moving(const struct local_member *m, struct bytes name);
/* The mailbox NAME was made, has another ACL, or is gone: tell the directory. On W's loop. */
void mailbox_list_changed(struct writer *w, struct bytes name);

/* Announce NAME as it is now, unless a comparison will, or the directory does not list such names. False: a session or
 * a move is working on it, so try again later. */
bool mailbox_list_announce(struct local_member *m, struct bytes name);

/* Mailboxes that the directory has at another server: now; logged since the start. */
size_t mailbox_list_contested(const struct local_member *m);
uint64_t mailbox_list_conflicts(const struct local_member *m);

#endif
