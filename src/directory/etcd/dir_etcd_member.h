/* dir_etcd_member.h - `roost mupdate etcd`: run this host's member of etcd, as `etcd_member` describes it. */
#ifndef ROOST_DIRECTORY_DIR_ETCD_MEMBER_H
#define ROOST_DIRECTORY_DIR_ETCD_MEMBER_H

#include "config.h"
#include "fault.h"

/* The limit of a member's database, which is the largest that etcd recommends. */
#define DIR_ETCD_QUOTA (8ull << 30)

/* Whether `etcd_member` fits the other keys, and whether this host has etcd. Both are true without that key. */
bool dir_etcd_member_check(const struct config *c, struct fault *why);
bool dir_etcd_member_check_host(const struct config *c, struct fault *why);
/* Replace this process with etcd. A member without data first waits until it can join the others, or found a new
 * cluster with them. It returns only after a failure, with false and WHY. Main thread. */
bool dir_etcd_member_run(const struct config *c, struct fault *why);

#endif
