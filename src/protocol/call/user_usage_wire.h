/* user_usage_wire.h - the call that reads the figures for a list of users. It is sent like any other (call_wire.h),
 * with an empty user and root, and administrators may send it too.
 *
 * The arguments are { users: [NAME] }, or {} for all. The response is {}, and its data has one line for each of those
 * users whose INBOX is on this server:
 *
 *	USED TAB QUOTA TAB LAST-LOGIN TAB NAME LF
 *
 * USED is in bytes, and counts the user's mailboxes on this server. QUOTA is in KiB, and empty without a limit.
 * LAST-LOGIN is a UTC_READABLE, and empty if none is noted. */
#ifndef ROOST_PROTOCOL_CALL_USER_USAGE_WIRE_H
#define ROOST_PROTOCOL_CALL_USER_USAGE_WIRE_H

#define USER_USAGE_CALL "Roost/usage"

/* The arguments are { prefix, from, limit }. The data has a line with the internal name of each quota root that has
 * limits and begins with PREFIX, in order, from the name FROM on. LIMIT is their greatest number, or 0. */
#define QUOTA_ROOTS_CALL "Roost/quotaRoots"

/* It has no arguments. The data has a line with the name of each unswitched user who has received mail on this server.
 */
#define HIDDEN_MAIL_CALL "Roost/hiddenMail"

#endif
