<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>Tessera cache</short>
  <description>A cache of the image library Tessera on a hypervisor. Other caches fetch image data from it.</description>
  <port protocol="tcp" port="9293"/>
</service>
