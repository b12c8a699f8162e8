/* frontend_servers.h - the part that follows the directory: the mailbox list, and each server's capabilities and
 * outcomes. */
#ifndef ROOST_FRONTEND_FRONTEND_SERVERS_H
#define ROOST_FRONTEND_FRONTEND_SERVERS_H

extern const struct fe_part fe_servers_part;

#endif
