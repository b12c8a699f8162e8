/* sources.c - answers the questions. No kind of source exists yet. */
#include "sources.h"

bool sources_are_used(void)
{
	return false;
}

enum source_result sources_ask(struct source_asker *asker, enum source_question question, struct bytes name,
                               struct source_answer *answer_r, struct fault *why)
{
	(void)asker, (void)question, (void)name, (void)answer_r, (void)why;
	return SOURCE_NOT_FOUND;
}

enum source_result sources_check_password(struct source_asker *asker, struct bytes name, struct bytes password,
                                          struct source_answer *answer_r, struct fault *why)
{
	(void)password;
	return sources_ask(asker, SOURCE_LOGIN, name, answer_r, why);
}

void sources_end(struct source_asker *asker)
{
	(void)asker;
}
