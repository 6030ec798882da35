<?xml version="1.0"?>
<!--
  Pacemaker's libraries, which sbd uses, ignore all schemas after a major version that has no
  upgrade stylesheet. This file makes them load the later schemas. It converts nothing, so they
  accept an old CIB only if it is also valid under the new schema. Systole itself does not read
  the file: run "cibadmin" with its upgrade option to convert a CIB.
-->
<xsl:stylesheet version="1.0" xmlns:xsl="http://www.w3.org/1999/XSL/Transform">
  <xsl:template match="/">
    <xsl:copy-of select="."/>
  </xsl:template>
</xsl:stylesheet>
