/* lesson_choice.h - chooses the messages from which a new spam filter learns, among the mail of this server's users.
 * docs/reference/spam.md, "A new filter", has the rules. */
#ifndef ROOST_BACKEND_DELIVERY_LESSON_CHOICE_H
#define ROOST_BACKEND_DELIVERY_LESSON_CHOICE_H

#include "body.h"
#include "task.h"

struct chosen_lesson {
	mailbox_id_t mailbox;
	uint32_t uid;
	int64_t savedate;
	bool is_spam;
	bool is_kept; /* no user has reported it */
};

struct lesson_choice {
	struct chosen_lesson *lessons; /* owned. Spam and good mail alternate, so a filter is balanced at any time */
	size_t count;
};

/* Kept mail is chosen only if it was saved before the time KEPT_BEFORE, which may be 0.
 * The caller frees CHOICE_R->lessons in any case. False: T cannot continue, or has a fault. */
bool lesson_choice_make(struct task *t, int64_t kept_before, struct lesson_choice *choice_r);
/* Append RANGE of the lesson's message to TO, or nothing if it has been moved, deleted or damaged.
 * False with a fault in T: it cannot be read now. */
bool lesson_choice_read(struct task *t, const struct chosen_lesson *lesson, struct body_range range, struct buffer *to);

#endif
