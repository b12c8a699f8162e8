/* init.h - the duties of process 1, for when roost is the first process of a container. */
#ifndef ROOST_ROLE_INIT_H
#define ROOST_ROLE_INIT_H

/* Call it first in main(). In any process but process 1 it does nothing. Process 1 forks, and the function returns only
 * in the child. The parent forwards signals, reaps orphans, follows a frontend's successors, and exits with the child's
 * status, or with 128 plus the number of the signal that killed it. */
void init_split(int argc, char **argv);

#endif
