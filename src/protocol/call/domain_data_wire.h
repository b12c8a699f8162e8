/* domain_data_wire.h - the call that finds or erases the data that a server stores under a domain's name. It is sent
 * like any other (call_wire.h), with an empty user and root, and administrators may send it too.
 *
 * The arguments are { domain, erase }. The response has a member { count, example } for each of the kinds below, where
 * the example is the internal name that a mailbox has or had. `trees` lists the tops of the shared trees.
 *
 * With `erase`, which needs a domain that is being deleted, the server erases a limited amount, and the response
 * describes that. The caller repeats the call while `hasMore` is true. */
#ifndef ROOST_PROTOCOL_CALL_DOMAIN_DATA_WIRE_H
#define ROOST_PROTOCOL_CALL_DOMAIN_DATA_WIRE_H

#define DOMAIN_DATA_CALL "Roost/domainData"

#define DOMAIN_DATA_FOLDERS "folders"
#define DOMAIN_DATA_DELETED "deleted" /* mailboxes that can still be restored */
#define DOMAIN_DATA_RIGHTS "rights"   /* mailboxes of other domains whose ACLs name its users or groups */

#endif
