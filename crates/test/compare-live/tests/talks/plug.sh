cp /run/scripts/fence_library /usr/sbin/
stonith_admin -R f -a fence_library -o ip=a -o username=u -o password=p -o plug=vm-seven -o pcmk_host_list=n1
stonith_admin -B n1 -t 60
cat /tmp/done
