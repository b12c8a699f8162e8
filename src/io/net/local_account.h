/* local_account.h - the accounts of this host's operating system. Each call reads the password database. Any thread. */
#ifndef ROOST_NET_LOCAL_ACCOUNT_H
#define ROOST_NET_LOCAL_ACCOUNT_H

struct conn;

/* NAME may be NULL, which is no account. */
bool local_account_exists(const char *name);
/* Whether C has come through a UNIX socket from a process of that account. On C's thread. */
bool local_account_is_peer(const char *name, const struct conn *c);

#endif
