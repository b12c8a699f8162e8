/* expunged_mail.h - a master lets go of expunged messages when their time is over, or undeletes them. On the writer
 * loop. */
#ifndef ROOST_MEMBER_EXPUNGED_MAIL_H
#define ROOST_MEMBER_EXPUNGED_MAIL_H

struct member_partition;

void expunged_mail_open(struct member_partition *p);
void expunged_mail_free(struct member_partition *p);
void expunged_mail_tick(struct member_partition *p);

#endif
