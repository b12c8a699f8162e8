/* cmd_session.h - what `roost session` shares with other commands. */
#ifndef ROOST_CLI_CMD_SESSION_H
#define ROOST_CLI_CMD_SESSION_H

#include "args.h"
#include "cluster.h"
#include "net_probe.h"

/* End USER's sessions at all frontends, and print them as the list "sessions". Returns the exit status. */
int session_end_all(const struct args *a, const char *user);
/* Probe F, which has no connection to the directory. Nothing is known of it if its address now leads to another. */
enum net_probe_result session_probe_frontend(const struct cluster *c, const struct cluster_node *f);

#endif
