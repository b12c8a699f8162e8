/* store_restored.c - the mark "restored" of a partition that was made from a backup, or is an old copy that goes on as
 * one: what clients were told after the last entry that it has is not known. So the EPOCH entry of the first term from
 * there on gives all mailboxes UIDVALIDITYs of which that is not so, and clients forget what they have seen of them. It
 * is one entry: a member that follows that term has both or neither.
 *
 * The mark holds the last LSN that was restored. With any entry beyond that it says nothing any more: somebody has
 * begun a term from there, this member or one that it follows, which went by its own. What is left of the file is
 * removed at an opening. */
#include "store_restored.h"

#include "file.h"
#include "log.h"
#include "partition_files.h"
#include "store_core.h"

#define RESTORED_MARK_FILE "restored"

bool store_mark_restored(const char *dir, lsn_t lsn, struct fault *why)
{
	return store_write_lsn(dir, RESTORED_MARK_FILE, lsn, why);
}

bool store_unmark_restored(const char *dir, struct fault *why)
{
	return file_remove_in(dir, RESTORED_MARK_FILE, why);
}

bool store_read_restored(struct store *s, struct fault *why)
{
	lsn_t restored = 0;
	bool ok = store_read_lsn(s->dir, RESTORED_MARK_FILE, &restored, why);

	s->restored = restored;
	/* Applied is committed: it is never cut off in the face of a term that has it not. */
	if (ok && s->restored != 0 && store_applied_lsn(s) > s->restored) {
		s->restored = 0;
		return store_unmark_restored(s->dir, why);
	}
	return ok;
}

bool store_take_for_restored(struct store *s, struct fault *why)
{
	lsn_t last = s->journal.last;

	if (last == 0 || store_is_restored(s))
		return true;
	if (!store_mark_restored(s->dir, last, why))
		return false;
	s->restored = last;
	return true;
}

bool store_is_restored(const struct store *s)
{
	return s->restored != 0 && s->journal.last <= s->restored;
}

lsn_t store_restored_lsn(const struct store *s)
{
	return s->restored;
}
