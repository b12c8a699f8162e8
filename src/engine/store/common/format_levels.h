/* format_levels.h - the format level that each addition to the journal, the index and the members' messages needs.
 *
 * A member refuses a journal with entries that it does not know. So nothing may be written before store_format_level()
 * has reached its level, which happens once all members of the server can read it. A new entry type, a new field or a
 * new table gets a name here, at the level after the last release's. Level 0 is the first release. See
 * docs/internals/formats.md, "Format level". */
#ifndef ROOST_STORE_COMMON_FORMAT_LEVELS_H
#define ROOST_STORE_COMMON_FORMAT_LEVELS_H

#define STORE_LEVEL_OPERATIONS 1   /* entries carry operation ids and answers */
#define STORE_LEVEL_SKIPS 1        /* EPOCH entries leave out numbers */
#define STORE_LEVEL_EMAIL_IDS 1    /* in the structures of messages */
#define STORE_LEVEL_PERCENT_NAME 1 /* '%' in an internal name stands for '!' */

#define STORE_LEVEL_SEEN 2      /* SEEN entries: readers have their own \Seen */
#define STORE_LEVEL_USER 2      /* USER entries: users are renamed and deleted */
#define STORE_LEVEL_SET_ASIDE 2 /* deleted mailboxes are kept under other names */

#define STORE_LEVEL_ARRIVE 3     /* ARRIVE entries: the server can be the target of a move. Any can be the source */
#define STORE_LEVEL_RENEW 3      /* RENEW entries: messages are parsed again */
#define STORE_LEVEL_PARTITIONS 3 /* a member has several partitions */

#define STORE_LEVEL_SIEVE 4  /* scripts, their decisions in APPEND entries, and the outbox */
#define STORE_LEVEL_IMPORT 4 /* IMPORT entries */

#define STORE_LEVEL_COMPRESSED 5  /* compressed bodies */
#define STORE_LEVEL_SHARED_ROWS 5 /* a row of the table "modseq" has several UIDs */

#define STORE_LEVEL_TERM_IDS 6          /* EPOCH entries have a random id */
#define STORE_LEVEL_EVENTS 6            /* entries carry IMAP events */
#define STORE_LEVEL_CYRUS_IDS 6         /* the structures of messages have the ids that Cyrus gave them */
#define STORE_LEVEL_ANY_NAME 6          /* clients may use '*' and the characters of names_escape.h in names */
#define STORE_LEVEL_FOLDER_SCRIPTS 6    /* the mail of a folder script's failed job is returned to that folder */
#define STORE_LEVEL_OUTBOX_MAILBOXIDS 6 /* jobs of the outbox name mailboxes by MAILBOXID */

#define STORE_LEVEL_PACKS 7                  /* old messages leave the journal, and structures leave the index */
#define STORE_LEVEL_MESSAGE_BLOCKS 7         /* a row of the index has the records of many messages */
#define STORE_LEVEL_KEYWORD_SETS 7           /* a mailbox has more than 64 keywords, and unused ones are freed */
#define STORE_LEVEL_ERASURE 7                /* a purge is journaled as a request to erase */
#define STORE_LEVEL_COMPRESSED_CHECKPOINTS 7 /* the blocks of checkpoints are compressed */

#define STORE_LEVEL_ARCHIVE 8 /* ARCHIVE entries and stubs. Only a master with archive_url raises the level to this */

/* The highest level that this program reads and writes. */
#define STORE_FORMAT_LEVEL 8
#define STORE_LEVEL_UNKNOWN \
	"needs format level %llu, this program reads up to %d: run a newer one, as the other members do"

#endif
