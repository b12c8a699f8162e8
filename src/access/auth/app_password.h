/* app_password.h - application passwords. They are generated with 100 random bits, so a fast hash protects them, and a
 * loop can check them. Any thread. */
#ifndef ROOST_AUTH_APP_PASSWORD_H
#define ROOST_AUTH_APP_PASSWORD_H

#include "buffer.h"

#define APP_PASSWORD_LENGTH 23

void app_password_make(char password_r[APP_PASSWORD_LENGTH + 1]);
/* Whether app_password_make() could have made PASSWORD. */
bool app_password_looks_generated(struct bytes password);
/* Append the hash to store or to compare. False: PASSWORD does not have the form of an application password. */
bool app_password_hash(struct bytes password, struct buffer *to);

#endif
