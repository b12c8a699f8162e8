/* verbs.h - the command line's verbs that are not roles. Each does its one thing and returns the process's exit status:
 * 0 done, 1 it failed (one line on standard error says why and what to do), 2 usage.
 *
 * ARGV[0] is the verb, as in main's argv + 1. Main thread only. */
#ifndef ROOST_VERBS_H
#define ROOST_VERBS_H

#define EXIT_USAGE 2

/* `roost murder`: a whole murder on this machine under one supervisor. */
int verb_murder(int argc, char **argv);
/* `roost setup`: configurations, accounts and certificates for a murder of given hosts. */
int verb_setup(int argc, char **argv);
/* `roost demo`: masters that die, and mail clients that do not notice. */
int verb_demo(int argc, char **argv);
/* `roost status`: servers, members, roles, epochs, in-sync sets, lag, frontends. */
int verb_status(int argc, char **argv);
int verb_top(int argc, char **argv);
/* `roost promote SERVER MEMBER`, `roost failover SERVER`: orderly hand-over. */
int verb_promote(int argc, char **argv);
int verb_failover(int argc, char **argv);
/* `roost wait spare|in-sync`: before and after a member's restart. */
int verb_wait(int argc, char **argv);
/* `roost mailbox list|find|check`: the directory as seen from here. */
int verb_mailbox(int argc, char **argv);
/* `roost user add|passwd|del NAME`: the credential file. */
int verb_user(int argc, char **argv);
/* `roost user create NAME [SERVER]`: an account and an INBOX. */
int verb_user_create(int argc, char **argv);
/* `roost server forget SERVER`: take the mailboxes of a server that is lost for good out of the directory. */
int verb_server(int argc, char **argv);
int verb_frontend_forget(int argc, char **argv);
/* `roost session list [USER]|end USER`: the mail clients that are connected. */
int verb_session(int argc, char **argv);
/* `roost trace ID | --mailbox NAME`: what has happened to a message or a mailbox. */
int verb_trace(int argc, char **argv);
int verb_sieve(int argc, char **argv);
int verb_sieve_audit(int argc, char **argv);
int verb_sieve_failing(int argc, char **argv);
int verb_sieve_list(int argc, char **argv);
/* `roost user list`, `roost user show NAME`: who has mailboxes, where, and how much is in them. */
int verb_user_list(int argc, char **argv);
int verb_user_show(int argc, char **argv);
/* `roost user rename OLD NEW`, `roost user delete NAME`, `roost user jobs`: on all servers. */
int verb_user_rename(int argc, char **argv);
int verb_user_delete(int argc, char **argv);
int verb_user_jobs(int argc, char **argv);
int verb_user_adopt(int argc, char **argv);
int verb_user_compare(int argc, char **argv);
int verb_standby(int argc, char **argv);
/* `roost user move NAME SERVER`, `roost server drain SERVER`, `roost rebalance`: users go to other servers. */
int verb_user_move(int argc, char **argv);
int verb_server_drain(int argc, char **argv);
int verb_rebalance(int argc, char **argv);
/* `roost export`: a user, or a shared tree, as Maildir or mbox. */
int verb_export(int argc, char **argv);
/* `roost partition list|drain|remove`. */
int verb_partition_list(int argc, char **argv);
int verb_partition_drain(int argc, char **argv);
int verb_partition_remove(int argc, char **argv);
/* `roost dump|verify|rebuild`: a member's partitions. */
int verb_dump(int argc, char **argv);
int verb_verify(int argc, char **argv);
int verb_rebuild(int argc, char **argv);
/* `roost backup DIR`, `roost restore --from DIR`: copies of a member's partitions. */
int verb_backup(int argc, char **argv);
int verb_restore(int argc, char **argv);
/* `roost import URL USER...`: copy users from another IMAP server. */
int verb_import(int argc, char **argv);
/* `roost resync`: have a stopped member take everything again from the master. */
int verb_resync(int argc, char **argv);
/* `roost replace`: give a partition to another member. */
int verb_replace(int argc, char **argv);
/* `roost reindex`: have the search index rebuilt. */
int verb_reindex(int argc, char **argv);
/* `roost undelete MAILBOX`: expunged messages that are kept. */
int verb_undelete(int argc, char **argv);
/* `roost salvage list|show|apply|discard|take`: what a member acknowledged alone and the master could not take. */
int verb_salvage(int argc, char **argv);

#endif
