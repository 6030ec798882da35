mount -t tmpfs room /usr/lib/stonith/plugins/external && cp /run/scripts/plugin /usr/lib/stonith/plugins/external/fence_test
stonith_admin -I | grep external/
stonith_admin -M -a external/fence_test | grep -c 'parameter name="hostlist"'
stonith_admin -K -a null -o hostlist=n1
stonith_admin -R f1 -a external/fence_test -o 'hostlist=n1 n2' -o 'password=a $(b) c' -o pcmk_off_retries=1
stonith_admin -Q f1
stonith_admin -s f1
stonith_admin -B n1 -t 60
stonith_admin -U n1 -t 60
stonith_admin -F n2 -t 60
stonith_admin -F n3 -t 60
stonith_admin -R f1 -a null -o hostlist=n4
stonith_admin -B n4 -t 60
cat /tmp/done; ls /tmp/told
