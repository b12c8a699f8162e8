/* password_prompt.h - reads a password from standard input. Main thread only. */
#ifndef ROOST_CLI_PASSWORD_PROMPT_H
#define ROOST_CLI_PASSWORD_PROMPT_H

#include "buffer.h"
#include "config.h"
#include "fault.h"

#define PASSWORD_LINE_MAX 1024

/* Read one line into LINE. On a terminal, print PROMPT first and do not echo the input. */
bool password_prompt(const char *prompt, char line[PASSWORD_LINE_MAX], struct fault *why);
/* The same for a new password, which is typed twice on a terminal. */
bool password_prompt_new(char line[PASSWORD_LINE_MAX], struct fault *why);
/* Read a new password, or with IS_HASH a password hash, and append the hash to store instead of REPLACED. */
bool password_prompt_hash(const struct config *config, bool is_hash, struct bytes replaced, struct buffer *to,
                          struct fault *why);

#endif
