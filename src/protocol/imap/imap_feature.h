/* imap_feature.h - what a client may ENABLE (RFC 5161), by name and as bits. Pure. */
#ifndef ROOST_IMAP_FEATURE_H
#define ROOST_IMAP_FEATURE_H

#include "buffer.h"
#include "bytes.h"
#include "config.h"

/* What is served once a client is logged in, by backends and so through frontends. */
#define IMAP_CAPABILITIES \
	"UIDPLUS MOVE UNSELECT CHILDREN SPECIAL-USE ACL RIGHTS=kxte ESEARCH SEARCHRES WITHIN CONDSTORE QRESYNC " \
	"SAVEDATE PREVIEW MULTIAPPEND REPLACE CATENATE URLAUTH URL-PARTIAL " \
	"QUOTA QUOTA=RES-STORAGE QUOTA=RES-MESSAGE QUOTA=RES-MAILBOX QUOTA=RES-ANNOTATION-STORAGE QUOTASET " \
	"METADATA LIST-METADATA ANNOTATEMORE CREATE-SPECIAL-USE ANNOTATE-EXPERIMENT-1 " \
	"LIST-EXTENDED LIST-STATUS LIST-MYRIGHTS STATUS=SIZE BINARY UTF8=ACCEPT I18NLEVEL=1 " \
	"SEARCH=FUZZY SORT SORT=DISPLAY ESORT THREAD=ORDEREDSUBJECT THREAD=REFERENCES THREAD=REFS PARTIAL " \
	"COMPRESS=DEFLATE UNAUTHENTICATE OBJECTID UIDONLY INPROGRESS CONTEXT=SEARCH CONTEXT=SORT MULTISEARCH NOTIFY"

/* Those of them that are also named before the login, since cyradm asks only then. */
#define IMAP_CAPABILITIES_EARLY "METADATA ANNOTATEMORE LIST-EXTENDED SPECIAL-USE CREATE-SPECIAL-USE"

enum imap_feature {
	IMAP_F_CONDSTORE = 1 << 0,  /* RFC 7162; the client is told modseqs */
	IMAP_F_QRESYNC = 1 << 1,    /* the same RFC; VANISHED instead of EXPUNGE */
	IMAP_F_REV2 = 1 << 2,       /* RFC 9051: no \Recent, ESEARCH instead of SEARCH, names in UTF-8 */
	IMAP_F_UTF8 = 1 << 3,       /* RFC 6855: names in UTF-8 */
	IMAP_F_UIDONLY = 1 << 4,    /* RFC 9586: no message numbers, neither way */
	IMAP_F_RESUME = 1 << 5,     /* of frontends: they put sessions back (XRESUME), for which they need tickets */
	IMAP_F_LOGIN = 1 << 6,      /* of frontends: the user has just logged in himself (XLOGIN) */
	IMAP_F_OWNER_SEEN = 1 << 7, /* of administrators: \Seen is the owner's, not their own (XOWNERSEEN) */
	IMAP_F_STANDARD = 1 << 8,   /* of Roost's commands: `cyrus_behaviour` does not apply (XSTANDARD) */
	IMAP_F_USER_NAMES = 1 << 9, /* of frontends: they have `domain_admins_keep_names` (XUSERNAMES) */
};

/* The bits of NAME, in any case; 0: not one that is known. What a feature includes is with it: QRESYNC enables
 * CONDSTORE. */
unsigned imap_feature_of(struct bytes name);
/* Append " NAME" for each of FEATURES. */
void imap_write_features(struct buffer *to, unsigned features);
/* Whether `cyrus_behaviour` applies to a session with the features ENABLED. */
bool imap_is_like_cyrus(const struct config *config, unsigned enabled);

#endif
