/* suffix.h - what a lost suffix (salvage.h) touches, as it was at the common point and as the suffix has it so far. */
#ifndef ROOST_STORE_ENTRIES_SUFFIX_H
#define ROOST_STORE_ENTRIES_SUFFIX_H

#include "entry.h"
#include "keywords.h"
#include "map.h"
#include "salvage_item.h"

/* The index at the common point. False: there is none. What is lent lives until salvage_free(). */
struct salvage_before {
	bool (*mailbox)(void *arg, mailbox_id_t id, struct mailbox *m_r);
	bool (*message)(void *arg, mailbox_id_t mailbox, uint32_t uid, struct message *m_r);
	bool (*body)(void *arg, lsn_t body, struct salvage_item *item); /* sets the fields from structure on */
	bool (*is_subscribed)(void *arg, struct bytes user, struct bytes name);
	bool (*attribute)(void *arg, mailbox_id_t mailbox, const struct attribute *of, struct bytes *value_r);
	bool (*limits)(void *arg, struct bytes root, struct quota_limits *limits_r);
	void *arg;
};

struct box {
	mailbox_id_t id;
	epoch_t made_epoch; /* 0: of the common point */
	lsn_t made_lsn;
	struct bytes name, acl, partition;
	struct bytes first_name, first_acl;        /* of the common point */
	epoch_t name_epoch, acl_epoch, gone_epoch; /* of the last change */
	lsn_t name_lsn, acl_lsn, gone_lsn;         /* 0: none */
	struct mailbox record, first_record;       /* only their keywords are set */
};

struct mail {
	struct box *box;
	uint32_t uid;
	epoch_t made_epoch; /* 0: of the common point */
	lsn_t made_lsn;
	lsn_t body;
	int64_t internaldate;
	struct bytes op_id;
	uint8_t flags, first_flags;
	uint64_t keywords, first_keywords;
	modseq_t first_modseq;
	epoch_t changed_epoch, gone_epoch;
	lsn_t changed_lsn, gone_lsn; /* 0: not */
};

struct subscription {
	struct bytes user, name;
	bool is_on, was_on;
	epoch_t epoch;
	lsn_t lsn;
};

struct value {
	struct box *box;     /* NULL: the server's */
	struct mail *mail;   /* NULL: the box's own */
	struct attribute of; /* user and name; uid as in the suffix */
	bool was_set, is_set;
	struct bytes was, is;
	epoch_t epoch;
	lsn_t lsn;
};

struct root {
	struct bytes name;
	struct bytes limits, first_limits; /* as bytes; empty: it was no root */
	epoch_t epoch;
	lsn_t lsn;
};

struct body {
	struct bytes bytes, structure;
	uint32_t full_size; /* as in struct salvage_item */
};

struct salvage {
	struct salvage_before before;
	struct arena arena; /* all below */
	struct map mailboxes, mails, subscriptions, roots,
		bodies;          /* by id; by mailbox and UID; by user NUL name; by name; by LSN */
	struct map values;       /* by mailbox, UID, user NUL name */
	struct map keyword_rows; /* those that the suffix has changed: struct bytes by mailbox and name */
	struct salvage_item *items;
	size_t count, cap;
};

/* BEFORE is copied. */
struct salvage *salvage_new(const struct salvage_before *before);
/* NULL is allowed. */
void salvage_free(struct salvage **s);
/* Take the suffix's next entry; what it points to is lent until salvage_free(). False with WHY: it does not fit what is
 * known, as a flag on a message that is not there. */
bool salvage_add(struct salvage *s, const struct entry *e, struct fault *why);

/* For the entry types. A mailbox as the suffix has it so far. NULL: there is none; there is none any more.
 */
struct box *salvage_find_box(struct salvage *s, mailbox_id_t id);
struct box *salvage_find_living_box(struct salvage *s, mailbox_id_t id);
/* That which E names. NULL with WHY: it is not there. */
struct box *salvage_find_box_of(struct salvage *s, const struct entry *e, struct fault *why);
/* A message as the suffix has it so far, also one that is gone. NULL: there never was one. */
struct mail *salvage_find_mail(struct salvage *s, struct box *b, uint32_t uid);
/* E brings a message to MAILBOX, with UID, flags and so on of AS; it removes one. False with WHY: that cannot be. */
bool salvage_add_mail(struct salvage *s, const struct entry *e, mailbox_id_t mailbox, const struct mail *as,
                      struct fault *why);
bool salvage_remove_mail(struct salvage *s, const struct entry *e, struct box *b, uint32_t uid, struct fault *why);
/* E sets or removes an attribute of message M, of the mailbox itself (M is NULL), or of the server (B is NULL, too). */
void salvage_set_value(struct salvage *s, const struct entry *e, struct box *b, struct mail *m,
                       const struct attribute *of, bool is_set);
/* As index_put_keyword(). VALUE is copied. */
void salvage_put_keyword(struct salvage *s, struct box *b, uint64_t key, struct bytes value);
/* The keywords of B as the suffix has them so far, and at the common point. They cannot be looked up by name. */
struct keyword_table salvage_keywords_of(struct salvage *s, const struct box *b);
struct keyword_table salvage_first_keywords_of(struct salvage *s, const struct box *b);
/* The attributes that come with what E makes, once that is there. */
void salvage_given(struct salvage *s, const struct entry *e);
/* E does not fit what is known: WHAT says how. Returns false. */
bool salvage_unfit(struct fault *why, const struct entry *e, const char *what);

#endif
