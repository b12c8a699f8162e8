/* member_directory.h - the member as a client of the directory. On the member's loop. */
#ifndef ROOST_MEMBER_MEMBER_DIRECTORY_H
#define ROOST_MEMBER_MEMBER_DIRECTORY_H

struct local_member;

void member_directory_open(struct local_member *m);
void member_directory_close(struct local_member *m);

#endif
