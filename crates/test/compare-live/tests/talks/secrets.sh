printf 'hush-%s' 8f3b9d > /tmp/word
OCF_RESKEY_passwd=$(cat /tmp/word) stonith_admin -R f1 -a fence_test -e passwd -o does=hang -o pcmk_host_list=n1
stonith_admin -F n1 -t 4 &
until grep -q -f /tmp/word /tmp/told; do sleep 0.1; done; cat /proc/[0-9]*/cmdline | grep -c -a -f /tmp/word
stonith_admin -D f1
find /tmp/recording -type f | wc -l; grep -r -l -a -f /tmp/word /tmp/recording /tmp/fenced.log /run /var/log/pacemaker
