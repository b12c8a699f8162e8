/* store_records.c - the table of the store's own records. docs/internals/formats.md shows it too. */
#include "store_records.h"

#include "calendar_job.h"

const struct record_rules record_table[RECORD_KINDS] = {
	[RECORD_OF_CLIENT] = {
		.user = "",
		.is_prefix = RECORD_NO,
		.is_limited = RECORD_YES,
		.on_full_disk = RECORD_NOT_WRITTEN,
		.follows_renamed_inbox = RECORD_YES,
		.is_salvaged = RECORD_YES,
		.is_dumped = RECORD_YES,
		.is_prefetched = RECORD_YES,
		.in_move = RECORD_MOVES,
		.at_cyrus = RECORD_CONVERTED,
		.in_restore = RECORD_REBUILT,
	},
	/* Scripts and events have their own limits, and must not block each other. */
	[RECORD_SCRIPT] = {
		.user = SCRIPTS_USER,
		.is_prefix = RECORD_NO,
		.is_limited = RECORD_NO,
		.on_full_disk = RECORD_NOT_WRITTEN,
		.follows_renamed_inbox = RECORD_NO,
		.is_salvaged = RECORD_YES,
		.is_dumped = RECORD_YES,
		.is_prefetched = RECORD_YES,
		.in_move = RECORD_MOVES,
		.at_cyrus = RECORD_CONVERTED,
		.in_restore = RECORD_REBUILT,
	},
	[RECORD_MEMORY] = {
		.user = MEMORY_USER,
		.is_prefix = RECORD_NO,
		.is_limited = RECORD_YES,
		.on_full_disk = RECORD_NOT_WRITTEN,
		.follows_renamed_inbox = RECORD_NO,
		.is_salvaged = RECORD_YES,
		.is_dumped = RECORD_YES,
		.is_prefetched = RECORD_YES,
		.in_move = RECORD_MOVES,
		.at_cyrus = RECORD_LOST,
		.in_restore = RECORD_LEFT_OUT,
		.description = "what Sieve's vacation and duplicate remember",
	},
	/* A renamed INBOX gets its keywords with the messages. */
	[RECORD_KEYWORD] = {
		.user = KEYWORDS_USER,
		.is_prefix = RECORD_NO,
		.is_limited = RECORD_YES,
		.on_full_disk = RECORD_NOT_WRITTEN,
		.follows_renamed_inbox = RECORD_NO,
		.is_salvaged = RECORD_YES,
		.is_dumped = RECORD_YES,
		.is_prefetched = RECORD_YES,
		.in_move = RECORD_MOVES_IF_USABLE,
		.at_cyrus = RECORD_CONVERTED,
		.in_restore = RECORD_REBUILT,
	},
	/* Dumps are compared, and reading mail must not change them. */
	[RECORD_RECENT] = {
		.user = RECENT_USER,
		.is_prefix = RECORD_NO,
		.is_limited = RECORD_YES,
		.on_full_disk = RECORD_NOT_WRITTEN,
		.follows_renamed_inbox = RECORD_YES,
		.is_salvaged = RECORD_NO,
		.is_dumped = RECORD_NO,
		.is_prefetched = RECORD_YES,
		.in_move = RECORD_MOVES,
		.at_cyrus = RECORD_CONVERTED,
		.in_restore = RECORD_LEFT_OUT,
	},
	[RECORD_COLLECTION] = {
		.user = COLLECTION_USER,
		.is_prefix = RECORD_NO,
		.is_limited = RECORD_YES,
		.on_full_disk = RECORD_NOT_WRITTEN,
		.follows_renamed_inbox = RECORD_YES,
		.is_salvaged = RECORD_YES,
		.is_dumped = RECORD_YES,
		.is_prefetched = RECORD_YES,
		.in_move = RECORD_MOVES,
		.at_cyrus = RECORD_NOT_NEEDED,
		.in_restore = RECORD_PARTLY_REBUILT,
	},
	/* The removal of an event or a card, which makes room, begins with its tombstone. */
	[RECORD_TOMBSTONE] = {
		.user = TOMBSTONES_USER,
		.is_prefix = RECORD_NO,
		.is_limited = RECORD_YES,
		.on_full_disk = RECORD_WRITTEN,
		.follows_renamed_inbox = RECORD_YES,
		.is_salvaged = RECORD_YES,
		.is_dumped = RECORD_YES,
		.is_prefetched = RECORD_YES,
		.in_move = RECORD_MOVES,
		.at_cyrus = RECORD_NOT_NEEDED,
		.in_restore = RECORD_LEFT_OUT,
	},
	[RECORD_JMAP] = {
		.user = JMAP_RECORDS_USER,
		.is_prefix = RECORD_YES,
		.is_limited = RECORD_YES,
		.on_full_disk = RECORD_NOT_WRITTEN,
		.follows_renamed_inbox = RECORD_NO,
		.is_salvaged = RECORD_YES,
		.is_dumped = RECORD_YES,
		.is_prefetched = RECORD_YES,
		.in_move = RECORD_MOVES,
		.at_cyrus = RECORD_LOST,
		.in_restore = RECORD_PARTLY_REBUILT,
		.description = "records of JMAP, such as identities and push subscriptions",
	},
	[RECORD_SUBMISSION] = {
		.user = SUBMISSION_USER,
		.is_prefix = RECORD_NO,
		.is_limited = RECORD_YES,
		.on_full_disk = RECORD_NOT_WRITTEN,
		.follows_renamed_inbox = RECORD_YES,
		.is_salvaged = RECORD_YES,
		.is_dumped = RECORD_YES,
		.is_prefetched = RECORD_YES,
		.in_move = RECORD_MOVES,
		.at_cyrus = RECORD_NOT_NEEDED,
		.in_restore = RECORD_LEFT_OUT,
	},
	/* A new master derives these from the registry. A deletion has to be recorded before it can make room. */
	[RECORD_ACCOUNT] = {
		.user = ACCOUNT_USER,
		.is_prefix = RECORD_NO,
		.is_limited = RECORD_NO,
		.on_full_disk = RECORD_WRITTEN_FOR_DELETIONS,
		.follows_renamed_inbox = RECORD_NO,
		.is_salvaged = RECORD_NO,
		.is_dumped = RECORD_NO,
		.is_prefetched = RECORD_YES,
		.in_move = RECORD_MOVES,
		.at_cyrus = RECORD_NOT_NEEDED,
		.in_restore = RECORD_LEFT_OUT,
	},
	/* The registry contains password hashes, which no dump may show. */
	[RECORD_REGISTRY] = {
		.user = REGISTRY_USER,
		.is_prefix = RECORD_YES,
		.is_limited = RECORD_NO,
		.on_full_disk = RECORD_NOT_WRITTEN,
		.follows_renamed_inbox = RECORD_NO,
		.is_salvaged = RECORD_NO,
		.is_dumped = RECORD_NO,
		.is_prefetched = RECORD_YES,
		.in_move = RECORD_STAYS,
		.at_cyrus = RECORD_NOT_NEEDED,
		.in_restore = RECORD_REBUILT,
	},
	[RECORD_LEDGER] = {
		.user = LEDGER_USER,
		.is_prefix = RECORD_NO,
		.is_limited = RECORD_NO,
		.on_full_disk = RECORD_NOT_WRITTEN,
		.follows_renamed_inbox = RECORD_NO,
		.is_salvaged = RECORD_NO,
		.is_dumped = RECORD_NO,
		.is_prefetched = RECORD_NO,
		.in_move = RECORD_MOVES_IF_SMALL,
		.at_cyrus = RECORD_NOT_NEEDED,
		.in_restore = RECORD_LEFT_OUT,
	},
	/* A deletion, which makes room, begins with these. The next master writes those that were lost again. */
	[RECORD_REMAINS] = {
		.user = REMAINS_USER,
		.is_prefix = RECORD_YES,
		.is_limited = RECORD_NO,
		.on_full_disk = RECORD_WRITTEN,
		.follows_renamed_inbox = RECORD_NO,
		.is_salvaged = RECORD_NO,
		.is_dumped = RECORD_NO,
		.is_prefetched = RECORD_YES,
		.in_move = RECORD_MOVES,
		.at_cyrus = RECORD_NOT_NEEDED,
		.in_restore = RECORD_LEFT_OUT,
	},
	/* After a salvage, a sender must not be told that lost mail is here. */
	[RECORD_IMPORT] = {
		.user = IMPORT_USER,
		.is_prefix = RECORD_YES,
		.is_limited = RECORD_YES,
		.on_full_disk = RECORD_NOT_WRITTEN,
		.follows_renamed_inbox = RECORD_YES,
		.is_salvaged = RECORD_NO,
		.is_dumped = RECORD_YES,
		.is_prefetched = RECORD_YES,
		.in_move = RECORD_MOVES,
		.at_cyrus = RECORD_NOT_NEEDED,
		.in_restore = RECORD_LEFT_OUT,
	},
	/* As a part of the root's own record, this limit would need a format level. */
	[RECORD_QUOTA] = {
		.user = QUOTA_USER,
		.is_prefix = RECORD_NO,
		.is_limited = RECORD_YES,
		.on_full_disk = RECORD_NOT_WRITTEN,
		.follows_renamed_inbox = RECORD_NO,
		.is_salvaged = RECORD_YES,
		.is_dumped = RECORD_YES,
		.is_prefetched = RECORD_YES,
		.in_move = RECORD_MOVES,
		.at_cyrus = RECORD_CONVERTED,
		.in_restore = RECORD_REBUILT,
	},
	/* The hosts compare their queues with these after each failover, and write the missing ones again. */
	[RECORD_QUEUE] = {
		.user = QUEUE_USER,
		.is_prefix = RECORD_YES,
		.is_limited = RECORD_NO,
		.on_full_disk = RECORD_WRITTEN_FOR_REMOVALS,
		.follows_renamed_inbox = RECORD_NO,
		.is_salvaged = RECORD_NO,
		.is_dumped = RECORD_NO,
		.is_prefetched = RECORD_NO,
		.in_move = RECORD_STAYS,
		.at_cyrus = RECORD_NOT_NEEDED,
		.in_restore = RECORD_LEFT_OUT,
	},
	/* Earlier releases dump these as a client's, and the dumps of two members are compared. */
	[RECORD_FOLLOW] = {
		.user = FOLLOW_USER,
		.is_prefix = RECORD_NO,
		.is_limited = RECORD_NO,
		.on_full_disk = RECORD_NOT_WRITTEN,
		.follows_renamed_inbox = RECORD_NO,
		.is_salvaged = RECORD_NO,
		.is_dumped = RECORD_YES,
		.is_prefetched = RECORD_NO,
		.in_move = RECORD_MOVES,
		.at_cyrus = RECORD_NOT_NEEDED,
		.in_restore = RECORD_REBUILT,
	},
};

enum record_kind record_kind_of(struct bytes user)
{
	if (user.n == 0 || user.p[0] != '-')
		return RECORD_OF_CLIENT;
	for (enum record_kind kind = RECORD_OF_CLIENT + 1; kind < RECORD_KINDS; kind++) {
		const struct bytes name = bytes_of(record_table[kind].user);

		if (record_table[kind].is_prefix == RECORD_YES ? bytes_starts(user, name) : bytes_equal(user, name))
			return kind;
	}
	return RECORD_OF_CLIENT;
}

const struct record_rules *record_rules_of(struct bytes user)
{
	return &record_table[record_kind_of(user)];
}

bool record_is_calendar_job(struct bytes user, struct bytes name)
{
	return bytes_equal_str(user, COLLECTION_USER) && bytes_equal_str(name, CALENDAR_JOB_MARK);
}
