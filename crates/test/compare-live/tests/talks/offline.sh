stonith_admin -I | tail -1
stonith_admin -M -a fence_test
stonith_admin -M -a fence_test --output-as=xml
stonith_admin -M -a fence_nothing
stonith_admin -K -a fence_test -o does=ok
stonith_admin -K -a fence_test -o does=fail
stonith_admin -K -a fence_test -o does=fail -v f1 --output-as=xml
stonith_admin -K -a fence_nothing
stonith_admin -r n1 -i 1 -v a -v b
stonith_admin -r @n -i 12 -v a
stonith_admin -d n1 -i 1
stonith_admin -h n1
stonith_admin -H n1
stonith_admin -H '*' -V
stonith_admin -H '*' --output-as=xml
stonith_admin -H '*' -c
printf '#!/bin/sh\ncat >/dev/null\n' > /usr/sbin/fence_mute; chmod +x /usr/sbin/fence_mute
stonith_admin -M -a fence_mute
stonith_admin -K -a fence_mute -t 0
