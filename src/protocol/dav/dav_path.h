/* dav_path.h - the URLs of DAV, which are those of Cyrus, and the mailboxes that they stand for. Pure.
 *
 *	/dav/calendars/user/ann/                  a home            user.ann.#calendars
 *	/dav/calendars/user/ann/Work/             a collection      user.ann.#calendars.Work
 *	/dav/calendars/user/ann/Work/a.ics        a resource        a message there
 *	/dav/calendars/user/bob/ann.Work/         the same collection, as it appears in the home of its guest
 *	/dav/addressbooks/user/ann/Default/       likewise          user.ann.#addressbooks.Default
 *	/dav/principals/user/ann/, /dav/principals/group/staff/ */
#ifndef ROOST_PROTOCOL_DAV_PATH_H
#define ROOST_PROTOCOL_DAV_PATH_H

#include "arena.h"
#include "names.h"

#define DAV_PREFIX "/dav"
#define DAV_PRINCIPALS DAV_PREFIX "/principals/"
#define DAV_FEEDS DAV_PREFIX "/feeds/"

/* Collections that every user has. The last two are only among calendars. */
#define DAV_DEFAULT "Default"
#define DAV_INBOX "Inbox"
#define DAV_OUTBOX "Outbox"
/* The book of the user's domain. It has the form of a shared collection, which no collection of their own can have, and
 * no user can have that owner's name. */
#define DAV_COLLEAGUES "anyone.Colleagues"

enum dav_level { DAV_HOME, DAV_COLLECTION, DAV_RESOURCE };

struct dav_target {
	enum dav_level level;
	enum mailbox_type type; /* MAILBOX_CALENDAR or MAILBOX_ADDRESSBOOK */
	struct bytes mailbox;   /* the internal name of the home or the collection */
	struct bytes href;      /* its encoded path, which ends with a slash */
	struct bytes resource;  /* decoded, and valid UTF-8; empty above DAV_RESOURCE */
	bool is_in_guest_home;  /* HREF is in another home than that of the collection's owner */
};

/* Resolve the encoded PATH, or a complete URL, as N's user means it. The result lives in A. False with WHY: it is not
 * within a home, or has a name that cannot be. Nothing needs to exist. */
bool dav_path_parse(const struct names *n, struct bytes path, struct arena *a, struct dav_target *target_r,
                    struct fault *why);
/* The internal name of the home of TYPE in the tree ROOT, and that of the collection SEGMENT (such as DAV_INBOX). */
struct bytes dav_home_name(struct bytes root, enum mailbox_type type, struct arena *a);
struct bytes dav_collection_name(struct bytes root, enum mailbox_type type, const char *segment, struct arena *a);
/* Whether the internal NAME is that of a home; or that of a collection directly in one. *TYPE_R may be NULL. */
bool dav_is_home(struct bytes name, enum mailbox_type *type_r);
bool dav_is_collection(struct bytes name, enum mailbox_type *type_r);
/* Whether T is the book DAV_COLLEAGUES, or is in it. */
bool dav_target_is_colleagues(const struct dav_target *t);
/* The last segment of the path of the collection NAME in its own home, decoded. */
struct bytes dav_segment_of(struct bytes name, struct arena *a);

/* Append TEXT as an encoded segment of a path, which needs no escapes in XML. */
void dav_add_segment(struct buffer *to, struct bytes text);
/* Encoded paths, in A. They end with a slash. */
struct bytes dav_href_of(const struct names *n, struct bytes home_or_collection, struct arena *a);
struct bytes dav_guest_href_of(const struct names *n, struct bytes collection, struct bytes guest, struct arena *a);
/* IDENTIFIER is a user, or "group:NAME". */
struct bytes dav_principal_href(struct bytes identifier, struct arena *a);
/* The reverse, for a path or a complete URL. *REST_R is what follows the principal's own segment. The identifier is as
 * it was written, so it is not canonical. False: it is no such path. */
bool dav_principal_parse(struct bytes path, struct arena *a, struct bytes *identifier_r, struct bytes *rest_r);

#endif
